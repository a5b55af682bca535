module github.com/coxswain-io/coxswain

go 1.27.0

require (
	github.com/HdrHistogram/hdrhistogram-go v1.4.0 // benchmark latency histograms
	github.com/VictoriaMetrics/metrics v1.45.1 // Prometheus metrics
	github.com/anishathalye/porcupine v1.3.1 // tests: linearizability
	github.com/cespare/xxhash/v2 v2.3.0 // sharding and state digests
	github.com/clipperhouse/uax29/v2 v2.7.1 // grapheme clusters
	github.com/coreos/go-systemd/v22 v22.8.0 // readiness and watchdog notifications
	github.com/dgryski/go-rendezvous v0.0.0-20200823014737-9f7001d12a5f // rendezvous hashing, so that membership changes move few partitions
	github.com/gdgvda/cron v0.8.0 // parsing cron expressions
	github.com/go-logr/logr v1.4.4 // routing OpenTelemetry's messages to the server log
	github.com/go-zookeeper/zk v1.0.4 // tests: lock interoperability
	github.com/golang/snappy v1.0.0 // reading and writing compressed snapshots
	github.com/google/jsonschema-go v0.4.4 // checking configurations against their schemas
	github.com/grpc-ecosystem/grpc-gateway/v2 v2.35.0 // the etcd port's HTTP status codes
	github.com/jcmturner/gokrb5/v8 v8.4.4 // Kerberos
	github.com/lni/dragonboat/v4 v4.0.0-20250723143628-076c7f6497dc // Raft and log storage
	github.com/lni/goutils v1.4.0 // tests: seeding Dragonboat in the simulation
	github.com/lni/vfs v0.2.1-0.20220616104132-8852fd867376 // Dragonboat's file system interface
	github.com/magiconair/properties v1.19.0 // parsing zoo.cfg
	github.com/mattn/go-isatty v0.0.24 // terminal detection
	github.com/miekg/dns v1.1.76 // DNS messages
	github.com/pavlo-v-chernykh/keystore-go/v4 v4.6.1 // Java key stores
	github.com/pbnjay/memory v0.0.0-20210728143218-7b4eea64cf58 // the machine's memory size
	github.com/peterh/liner v1.2.3 // line editing
	github.com/rogpeppe/go-internal v1.16.0 // tests: CLI scripts
	github.com/rs/zerolog v1.36.0 // logging
	github.com/santhosh-tekuri/jsonschema/v6 v6.0.3 // tests: OpenAPI validation
	github.com/tidwall/btree v1.8.2 // ordered children and deadlines
	github.com/urfave/cli/v2 v2.27.7 // flags and environment
	github.com/vmihailenco/msgpack/v5 v5.4.1 // msgpack type codes, and the reference in tests
	go.etcd.io/etcd/api/v3 v3.7.5 // the etcd port's messages
	go.etcd.io/etcd/client/v3 v3.7.5 // tests: etcd's client
	go.opentelemetry.io/otel v1.48.0 // tracing
	go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp v1.48.0 // tracing
	go.opentelemetry.io/otel/metric v1.48.0 // client metrics
	go.opentelemetry.io/otel/sdk v1.48.0 // tracing
	go.opentelemetry.io/otel/sdk/metric v1.48.0 // tests: checking exported telemetry
	go.opentelemetry.io/otel/trace v1.48.0 // tracing
	go.opentelemetry.io/proto/otlp v1.12.0 // tests: checking exported telemetry
	go.uber.org/goleak v1.3.0 // tests: goroutine leaks
	go.uber.org/zap v1.28.0 // tests: etcd's client
	go.yaml.in/yaml/v3 v3.0.6 // the configuration file
	golang.org/x/crypto v0.62.0 // Argon2id password hashing
	golang.org/x/mod v0.44.0 // tests: module packaging and versions
	golang.org/x/net v0.65.0 // listener limits
	golang.org/x/sync v0.25.0 // weighted semaphores, error groups
	golang.org/x/sys v0.51.0 // system calls
	golang.org/x/text v0.45.0 // byte order marks and UTF-16
	golang.org/x/time v0.16.0 // tests: the reference for the rate limiter
	google.golang.org/genproto/googleapis/api v0.0.0-20261221170044-6871568f69e5 // the etcd port's JSON routes
	google.golang.org/grpc v1.86.0 // the etcd port and the gRPC resolver
	google.golang.org/protobuf v1.36.12 // the etcd port's messages
	pgregory.net/rapid v1.3.0 // tests: properties
	software.sslmate.com/src/go-pkcs12 v0.8.0 // Java key stores
)

require (
	github.com/DataDog/zstd v1.4.5 // indirect
	github.com/armon/go-metrics v0.0.0-20180917152333-f0300d1749da // indirect
	github.com/cenkalti/backoff/v7 v7.1.5 // indirect
	github.com/cockroachdb/errors v1.9.0 // indirect
	github.com/cockroachdb/logtags v0.0.0-20211118104740-dabe8e521a4f // indirect
	github.com/cockroachdb/pebble v0.0.0-20221207173255-0f086d933dac // indirect
	github.com/cockroachdb/redact v1.1.3 // indirect
	github.com/coreos/go-semver v0.3.1 // indirect
	github.com/cpuguy83/go-md2man/v2 v2.0.7 // indirect
	github.com/getsentry/sentry-go v0.12.0 // indirect
	github.com/go-logr/stdr v1.2.2 // indirect
	github.com/gogo/protobuf v1.3.2 // indirect
	github.com/golang/protobuf v1.5.4 // indirect
	github.com/google/btree v1.0.0 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/hashicorp/errwrap v1.0.0 // indirect
	github.com/hashicorp/go-immutable-radix v1.0.0 // indirect
	github.com/hashicorp/go-msgpack v0.5.3 // indirect
	github.com/hashicorp/go-multierror v1.0.0 // indirect
	github.com/hashicorp/go-sockaddr v1.0.0 // indirect
	github.com/hashicorp/go-uuid v1.0.3 // indirect
	github.com/hashicorp/golang-lru v0.5.1 // indirect
	github.com/hashicorp/memberlist v0.3.1 // indirect
	github.com/jcmturner/aescts/v2 v2.0.0 // indirect
	github.com/jcmturner/dnsutils/v2 v2.0.0 // indirect
	github.com/jcmturner/gofork v1.7.6 // indirect
	github.com/jcmturner/rpc/v2 v2.0.3 // indirect
	github.com/klauspost/compress v1.21.1 // indirect
	github.com/kr/pretty v0.3.1 // indirect
	github.com/kr/text v0.2.0 // indirect
	github.com/mattn/go-colorable v0.1.17 // indirect
	github.com/mattn/go-runewidth v0.0.35 // indirect
	github.com/pierrec/lz4/v4 v4.1.14 // indirect
	github.com/pkg/errors v0.9.1 // indirect
	github.com/russross/blackfriday/v2 v2.1.0 // indirect
	github.com/sean-/seed v0.0.0-20170313163322-e2103e2c3529 // indirect
	github.com/valyala/fastrand v1.1.0 // indirect
	github.com/valyala/histogram v1.2.0 // indirect
	github.com/vmihailenco/tagparser/v2 v2.0.0 // indirect
	github.com/xrash/smetrics v0.0.0-20261013231157-39c47d93efba // indirect
	go.etcd.io/etcd/client/pkg/v3 v3.7.5 // indirect
	go.opentelemetry.io/auto/sdk v1.2.2 // indirect
	go.opentelemetry.io/otel/exporters/otlp/otlptrace v1.48.0 // indirect
	go.opentelemetry.io/otel/log v1.48.0 // indirect
	go.uber.org/multierr v1.11.0 // indirect
	golang.org/x/exp v0.0.0-20200513190911-00229845015e // indirect
	golang.org/x/tools v0.54.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20261221170044-6871568f69e5 // indirect
)
