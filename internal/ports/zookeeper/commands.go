package zookeeper

import (
	"fmt"
	"maps"
	"slices"
)

// commandNames maps the short names of the supported AdminServer commands to their long names.
var commandNames = map[string]string{
	"conf": "configuration", "cons": "connections", "dirs": "dirs", "envi": "environment", "isro": "is_read_only",
	"lead": "leader", "mntr": "monitor", "ruok": "ruok", "srvr": "server_stats", "stat": "stats", "wchs": "watch_summary",
}

// Commands returns the long names of the supported AdminServer commands, sorted.
func Commands() []string { return slices.Sorted(maps.Values(commandNames)) }

type object = map[string]any

// Command returns the JSON response to an AdminServer command, and whether the command exists.
// collect returns the figures for the corresponding four-letter word.
func Command(name string, collect func(word string) Figures) (response map[string]any, known bool) {
	for word, long := range commandNames {
		if name != word && name != long {
			continue
		}
		response = object{"command": long, "error": nil}
		if f := collect(word); f.Serving || word == "envi" {
			maps.Copy(response, f.command(word))
		} else {
			response["error"] = notServing
		}
		return response, true
	}
	return object{"command": name, "error": "Unknown command: " + name}, false
}

func (f *Figures) command(word string) object {
	switch word {
	case "conf":
		return object{
			"client_port": f.ClientPort, "data_dir": f.DataDir, "data_log_dir": f.DataDir, "tick_time": f.TickMS,
			"max_client_cnxns": f.ConnectionsMax, "server_id": f.ServerID,
			"min_session_timeout": f.SessionTimeoutMinMS, "max_session_timeout": f.SessionTimeoutMaxMS,
		}
	case "cons":
		return f.withConnections(object{})
	case "dirs":
		return object{"datadir_size": f.DataDirBytes, "logdir_size": f.DataDirBytes}
	case "envi":
		return object{"zookeeper.version": f.version(), "host.name": f.Host}
	case "isro":
		return object{"read_only": f.Mode == ModeReadOnly}
	case "lead":
		return object{"is_leader": f.LeaderID == f.ServerID, "leader_id": f.LeaderID, "leader_ip": f.LeaderHost}
	case "mntr":
		values := object{}
		f.monitor(func(name string, value any) { values[name] = value })
		return values
	case "srvr":
		return f.serverStats()
	case "stat":
		return f.withConnections(f.serverStats())
	case "wchs":
		return object{"num_connections": f.WatchingConnections, "num_paths": f.WatchedPaths, "num_total_watches": f.Watches}
	}
	return nil // the only remaining command, ruok, has no fields of its own
}

func (f *Figures) serverStats() object {
	return object{
		"version": f.version(), "read_only": f.Mode == ModeReadOnly, "node_count": f.Nodes + builtinNodes + 1,
		"server_stats": object{
			"server_state": f.Mode, "uptime": f.UptimeMS, "last_processed_zxid": uint64(f.Zxid),
			"packets_received": f.Received, "packets_sent": f.Sent,
			"outstanding_requests": f.Outstanding, "num_alive_client_connections": f.Connections,
			"min_latency": f.Latency.MinMS, "avg_latency": f.Latency.AvgMS, "max_latency": f.Latency.MaxMS,
		},
	}
}

func (f *Figures) withConnections(response object) object {
	connections := []object{}
	for _, c := range f.Clients {
		connections = append(connections, object{
			"remote_socket_address": c.Addr, "outstanding_requests": c.Queued, "packets_received": c.Received,
			"packets_sent": c.Sent, "session_id": fmt.Sprintf("%#x", uint64(c.Session)), "session_timeout": c.TimeoutMS,
		})
	}
	response["connections"], response["secure_connections"] = connections, []object{}
	return response
}
