// Package zookeeperserver starts a real ZooKeeper server for a test, if Debian's packages zookeeper and default-jre-headless are installed.
package zookeeperserver
