package zoocfg

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

func (t *translator) authentication() {
	t.set("zookeeper-jaas-file", strings.TrimPrefix(strings.TrimPrefix(t.take(jaasKey), "="), "file:"))
	t.set("zookeeper-jaas-section", t.take("sasl.serverconfig"))
	t.set("zookeeper-kerberos-rules", t.take("security.auth_to_local"))
	t.enable("zookeeper-kerberos-remove-host", "kerberos.removeHostFromPrincipal")
	t.enable("zookeeper-kerberos-remove-realm", "kerberos.removeRealmFromPrincipal")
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
	t.take(prefix + ".type") // detected from the content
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
		} else if t.setting("zookeeper-tls-client-ca") == "" {
			t.fail("ssl.trustStore.location", "required to verify client certificates")
		}
	case "none":
	default:
		t.fail("ssl.clientAuth", "want need, want or none, not %q", auth)
	}
	protocols := list(cmp.Or(t.take("ssl.enabledProtocols"), t.take("ssl.protocol")))
	if slices.Contains(protocols, "TLSv1.3") && !slices.Contains(protocols, "TLSv1.2") {
		t.set("zookeeper-tls-min-version", "1.3")
	}
	t.set("zookeeper-tls-ciphers", t.take("ssl.ciphersuites"))
}

func (t *translator) quorumSecurity() {
	if t.setting("raft-addr") == "" { // standalone
		return
	}
	if t.boolean("sslQuorum", false) {
		// A CA that also signs other services' certificates would admit them to the cluster.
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
		if t.Settings["raft-addr"] == "" || t.takeOver { // an address that ZooKeeper never exposed
			return
		}
		t.set("insecure-raft", "true")
		t.warn("as in ZooKeeper without sslQuorum, anyone who can reach the quorum port can modify all data")
	}
}

var (
	builtinProvider = regexp.MustCompile(`^org\.apache\.zookeeper\.server\.auth\.(SASL|Digest|IP|X509)AuthenticationProvider$`)
	securityKey     = regexp.MustCompile(`(?i)auth|ssl|tls|sasl|secur|kerberos|jaas|x509|https|audit|fips|super|portAddress`)

	// harmless matches KEY=VALUE where ignoring it admits nobody whom ZooKeeper would reject.
	harmless = regexp.MustCompile(`^(?:` + strings.Join([]string{
		`(?:jaasLoginRenew|allowSaslFailedClients|maintain_connection_despite_sasl_failure|letAnySaslUserDoX)=`,
		`(?:sslQuorumReloadCertFiles|ssl\.(?:quorum\.)?(?:handshakeDetectionTimeoutMillis|sslProvider))=`,
		`sasl\.client|client\.secure=|ssl\.hostnameVerification=`, // these configure clients
		`ssl\.authProvider=x509$`,
		`DigestAuthenticationProvider\.(?:enabled=true|digestAlg=SHA-?1)$`,
	}, "|") + `)`)

	// inactive matches keys that remain only if the feature they configure is off or superseded.
	inactive = regexp.MustCompile(`^(?:sslQuorum$|quorum\.auth\.|enforce\.auth\.(?:enabled|schemes)$|ssl\.(?:quorum\.)?` +
		`(?:keyStore\.|trustStore\.|(?:clientAuth|protocol|enabledProtocols|ciphersuites|hostnameVerification)$))`)
)

// protects reports whether ignoring a key might weaken security.
func protects(key, value string) bool {
	off := strings.EqualFold(value, "false") && key != "DigestAuthenticationProvider.enabled"
	return securityKey.MatchString(key) && !off && !harmless.MatchString(key+"="+value)
}

// leftovers reports the untranslated keys. It omits their values, which may be passwords.
func (t *translator) leftovers() {
	for _, key := range t.keys("") {
		if protects(key, t.values[key]) && !inactive.MatchString(key) {
			t.fail(key, "not supported, and ignoring it could weaken security; remove it to start without it")
		} else {
			t.warn("ignored key %q", key)
		}
	}
}
