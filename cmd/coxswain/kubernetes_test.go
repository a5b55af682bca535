package main

import (
	"crypto/tls"
	"testing"
)

func TestStatefulSetCertificatesCoverOtherNamespaces(t *testing.T) {
	dir := t.TempDir()
	for _, wrong := range []string{"zk", "shop/", "shop/zk,8=a", "shop/zk,a:1"} {
		if status, text := runProgram(t, "tls", "init", dir, "--stateful-set", wrong); status != 2 {
			t.Errorf("%s: status %d, %s", wrong, status, text)
		}
	}
	if status, text := runProgram(t, "tls", "init", dir, "--stateful-set", "shop/zk,zk.example.org"); status != 0 {
		t.Fatalf("status %d, %s", status, text)
	}
	pair, err := tls.LoadX509KeyPair(dir+"/server-7.pem", dir+"/server-7.key")
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{"zk-7.zk", "zk-7.zk.shop.svc", "zk-client.shop", "zk-client.shop.svc.cluster.local", "zk.example.org"} {
		if err := pair.Leaf.VerifyHostname(host); err != nil {
			t.Error(err)
		}
	}
}
