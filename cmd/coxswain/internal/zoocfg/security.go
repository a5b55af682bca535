package zoocfg

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

func (t *translator) authentication() {
	t.set("zookeeper-jaas-file", jaasFile(t.take(jaasKey)))
	t.set("zookeeper-jaas-section", t.take("sasl.serverconfig"))
	t.set("zookeeper-kerberos-rules", t.take("security.auth_to_local"))
	t.enableExactly("zookeeper-kerberos-remove-host", "kerberos.removeHostFromPrincipal")
	t.enableExactly("zookeeper-kerberos-remove-realm", "kerberos.removeRealmFromPrincipal")
	for _, key := range t.keys("authProvider.") {
		if m := builtinProvider.FindStringSubmatch(t.take(key)); m == nil {
			t.fail(key, "only the SASL, digest, IP and X.509 providers are supported")
		} else if m[1] == "SASL" && t.setting("zookeeper-jaas-file") == "" {
			t.warn("SASL logins will fail without --zookeeper-jaas-file")
		}
	}
	if t.boolean("sessionRequireClientSASLAuth", false) {
		t.set("zookeeper-require-auth", "sasl")
	} else if t.boolean("enforce.auth.enabled", false) {
		schemes := list(t.take("enforce.auth.schemes"))
		if len(schemes) == 0 {
			t.fail("enforce.auth.enabled", "requires enforce.auth.schemes")
		}
		t.set("zookeeper-require-auth", strings.Join(schemes, ","))
	}
	if t.take("requireClientAuthScheme") != "" {
		t.warn(`ignored key "requireClientAuthScheme", as ZooKeeper does; sessionRequireClientSASLAuth=true requires SASL`)
	}
	if t.boolean("audit.enable", false) && t.given["audit-log"] == "" {
		t.fail("audit.enable", "set --audit-log")
	}
	t.superUsers()
}

func jaasFile(property string) string {
	return strings.TrimPrefix(strings.TrimPrefix(property, "="), "file:")
}

// enableExactly translates a boolean that ZooKeeper treats as true only if it is exactly "true", in
// lower case. Earlier coxswain releases ignored case, so a server that already has data keeps
// treating "True" as true. Otherwise its clients' identities would change.
func (t *translator) enableExactly(name, key string) {
	text := t.values[key]
	switch on := t.boolean(key, false); {
	case !on:
	case text == "true":
		t.set(name, "true")
	case t.running != nil || t.given[name] != "":
		t.set(name, "false")
	case hasEntries(t.setting("data-dir")):
		t.set(name, "true")
		t.warn("%s=%s counts as true, but as false in ZooKeeper; set --%s to choose", key, text, name)
	default:
		t.fail(key, "ZooKeeper reads %q as false; set --%s=false to keep its clients' identities", text, name)
	}
}

func (t *translator) superUsers() {
	var ids []string
	add := func(scheme, key string) {
		if name := t.take(key); name != "" {
			ids = append(ids, scheme+":"+name)
		}
	}
	add("digest", "DigestAuthenticationProvider.superDigest")
	add("x509", "X509AuthenticationProvider.superUser")
	add("sasl", "superUser")
	for _, key := range t.keys("superUser.") {
		add("sasl", key)
	}
	t.set("zookeeper-super-users", strings.Join(ids, ";"))
}

// store returns the path of a key or trust store and records its password.
func (t *translator) store(prefix string) string {
	file, password := t.take(prefix+".location"), t.take(prefix+".password")
	t.take(prefix + ".type") // ignored: the type is detected from the content
	if path := t.take(prefix + ".passwordPath"); path != "" {
		text, err := readText(path)
		if err != nil {
			t.fail(prefix+".passwordPath", "%v", err)
		}
		password = strings.TrimSuffix(text, "\n")
	}
	if file != "" && password != "" {
		t.Passwords[file] = password
	}
	return file
}

func (t *translator) clientTLS() {
	t.set("zookeeper-tls-cert", t.store("ssl.keyStore"))
	if t.setting("zookeeper-tls-cert") == "" {
		t.fail("ssl.keyStore.location", "required for TLS")
	}
	switch auth := strings.ToLower(cmp.Or(t.take("ssl.clientAuth"), "need")); auth {
	case "need", "want":
		t.set("zookeeper-tls-client-ca", t.store("ssl.trustStore"))
		if auth == "want" {
			t.set("zookeeper-tls-client-auth", "optional")
		} else if _, waived := t.given["zookeeper-tls-client-ca"]; t.setting("zookeeper-tls-client-ca") == "" && !(waived && t.takeOver) {
			// A client CA is required. The exception is a take-over that explicitly sets it to "",
			// because the take-over later checks that against the ssl.clientAuth of the running
			// JVM.
			t.fail("ssl.trustStore.location", "required to verify client certificates")
		}
	case "none":
	default:
		t.fail("ssl.clientAuth", "want need, want or none, not %q", auth)
	}
	t.tlsVersions()
}

var (
	oldProtocol    = regexp.MustCompile(`^(?:SSLv3|TLSv1|TLSv1\.1)$`)
	supportedSuite = regexp.MustCompile(`TLS_ECDHE_(?:RSA|ECDSA)_WITH_(?:AES_\d+_GCM|CHACHA20)`)
)

func (t *translator) tlsVersions() {
	key := "ssl.enabledProtocols"
	if t.values[key] == "" {
		key = "ssl.protocol"
	}
	protocols := list(cmp.Or(t.take("ssl.enabledProtocols"), t.take("ssl.protocol")))
	only13, suites := slices.Contains(protocols, "TLSv1.3") && !slices.Contains(protocols, "TLSv1.2"), t.take("ssl.ciphersuites")
	if only13 {
		t.set("zookeeper-tls-min-version", "1.3")
	}
	t.set("zookeeper-tls-ciphers", suites)
	if t.running == nil {
		return
	}
	t.running.servesTLS = true
	if slices.Contains(protocols, "TLSv1.3") && !only13 {
		// Set the minimum version to 1.2 explicitly. A coxswain server that sees only ssl.protocol
		// in zoo.cfg would otherwise require 1.3.
		t.set("zookeeper-tls-min-version", "1.2")
	}
	if slices.ContainsFunc(protocols, oldProtocol.MatchString) {
		t.running.Losses[key] = "clients that lack TLS 1.2 are rejected"
	}
	// Report a loss if TLS 1.2 is allowed but coxswain supports none of the listed suites for it.
	// Those are the suites whose names contain _WITH_.
	if !only13 && strings.Contains(suites, "_WITH_") && !supportedSuite.MatchString(suites) {
		t.running.Losses["ssl.ciphersuites"] = "TLS 1.2 clients are rejected, because no suite combines ECDHE with AES-GCM or ChaCha20"
	}
}

func (t *translator) quorumSecurity() {
	if t.setting("raft-addr") == "" { // a standalone server has no peers
		return
	}
	if t.boolean("sslQuorum", false) {
		// ZooKeeper checks its peers' host names, but the Raft port does not. Require an explicit
		// CA, because one that also signs other services' certificates would admit those services
		// to the cluster.
		if t.boolean("ssl.quorum.hostnameVerification", true) && t.given["raft-ca"] == "" {
			t.fail("sslQuorum", "the Raft port accepts any server certificate from its CA; set --raft-ca to a CA that signs only cluster members")
		}
		keys := t.store("ssl.quorum.keyStore")
		t.set("raft-cert", keys)
		t.set("raft-key", keys)
		t.set("raft-ca", t.store("ssl.quorum.trustStore"))
		t.enable("raft-allow-plaintext", "portUnification")
		if t.setting("raft-cert") == "" {
			t.fail("sslQuorum", "requires ssl.quorum.keyStore.location")
		}
	}
	if t.boolean("quorum.auth.enableSasl", false) && (t.given["raft-ca"] == "" || t.Settings["raft-allow-plaintext"] != "") {
		t.fail("quorum.auth.enableSasl", "servers authenticate each other only with TLS; set --raft-ca, --raft-cert and --raft-key")
	}
	if t.setting("raft-cert") == "" {
		for _, key := range []string{"quorum.auth.serverRequireSasl", "quorum.auth.learnerRequireSasl"} {
			if t.boolean(key, false) {
				t.fail(key, "requires TLS between servers")
			}
		}
	}
}

var builtinProvider = regexp.MustCompile(`^org\.apache\.zookeeper\.server\.auth\.(SASL|Digest|IP|X509)AuthenticationProvider$`)
