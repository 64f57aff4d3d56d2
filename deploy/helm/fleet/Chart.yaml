apiVersion: v2
name: fleet
description: Workflow automation on equal nodes, without a central server
version: 0.6.0
appVersion: "0.6.0"
