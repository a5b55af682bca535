package gateway

import "net/http"

var indexRoutes = []route{{
	method: "GET", path: "/{$}", summary: "show example requests", public: true,
	id: "getIndex", answer: getIndex,
	returns: []response{{http.StatusOK, mediaText, ""}},
}}

// index is the help text served at /.
const index = `coxswain by HTTP

curl http://HOST/v1/nodes/greeting -X PUT -d hello    create a node, or replace its value
curl http://HOST/v1/nodes/greeting                    read it
curl -N http://HOST/v1/watch/greeting                 follow its changes
curl http://HOST/v1/children/                         list the children of the root
curl http://HOST/v1/cluster                           the servers, and what is wrong
curl http://HOST/v1/openapi.json                      everything else
`

func getIndex(r *request) error {
	return r.replyText(http.StatusOK, index)
}
