#!/bin/sh
# Starts temporary nodes as the pods of a Kubernetes Job (1.29 or later), as many as the farm asks for:
#
#   flamenco-p2p provider set --max 20 -- sh start_on_kubernetes.sh NAMESPACE IMAGE
#
# IMAGE is where you have pushed the image of `Dockerfile`. A locked farm needs the secret
# "flamenco-p2p" in NAMESPACE, whose key "link" is a link of the role "everything".
set -eu
namespace=${1:?Give the name of a namespace.}
image=${2:?Give the name of a container image.}

# Pods may wait for longer than the farm waits for them, and must not pile up.
# 75 tells the farm that no machine was started, so it asks again after the cooling time.
waiting=$(kubectl get pods --namespace "$namespace" --selector app=flamenco-p2p-temporary \
  --field-selector status.phase=Pending --output name) || exit 75
[ -z "$waiting" ] || { echo "Earlier pods are still pending:" $waiting; exit 75; }

kubectl create --namespace "$namespace" --filename - <<JOB
apiVersion: batch/v1
kind: Job
metadata:
  name: flamenco-$FLAMENCO_REQUEST
spec:
  completions: $FLAMENCO_MACHINES
  parallelism: $FLAMENCO_MACHINES
  completionMode: Indexed
  backoffLimitPerIndex: 0  # the farm replaces a pod; with backoffLimit, one failure would end all
  activeDeadlineSeconds: 43200
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {app: flamenco-p2p-temporary}
      annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "false"}
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 150  # to hand over finished frames
      hostNetwork: true  # leave it out if the farm's machines reach the addresses of pods
      enableServiceLinks: false  # a service named flamenco-p2p would set FLAMENCO_P2P_PORT
      automountServiceAccountToken: false
      nodeSelector: {kubernetes.io/os: linux, kubernetes.io/arch: amd64}
      containers:
        - name: node
          image: "$image"
          env:
            - {name: FLAMENCO_P2P_JOIN, value: "$FLAMENCO_JOIN"}
            - name: FLAMENCO_P2P_CODE
              valueFrom: {secretKeyRef: {name: flamenco-p2p, key: link, optional: true}}
          resources:
            requests: {cpu: "8", memory: 16Gi, ephemeral-storage: 20Gi}
            limits: {memory: 16Gi}
JOB
