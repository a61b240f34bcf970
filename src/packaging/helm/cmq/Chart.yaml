apiVersion: v2
name: cmq
description: A cmq cluster that forms by itself. See cmq-containers(7).
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.23.0-0"
