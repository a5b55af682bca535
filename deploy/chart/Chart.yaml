apiVersion: v2
name: coxswain
description: A Raft-replicated coordination service that also speaks ZooKeeper's protocol
type: application
version: 0.12.0
kubeVersion: ">=1.28.0-0"
home: https://github.com/coxswain-io/coxswain
