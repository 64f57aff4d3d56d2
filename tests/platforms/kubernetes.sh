#!/bin/bash
# The Helm chart on a real kubelet: installation, a job, a rolling change, and the loss of all pods.
set -euo pipefail
source .ci/steps
source tests/platforms/machine

step 'install Kubernetes'
new_machine
[ -x "$platforms/kubernetes/bin/helm" ] || micromamba create --quiet --yes --prefix "$platforms/kubernetes" --channel conda-forge \
  kubernetes-server=1.34.3 kubernetes-client=1.34.3 kubernetes-helm etcd coredns
for program in kube{-apiserver,-controller-manager,-scheduler,-proxy,let,ctl} etcd coredns helm; do
  cp "$platforms/kubernetes/bin/$program" "$root/usr/bin/"
done

step 'build the programs'
build_programs
add_image_sources

boot
for name in build_images start_cluster install_chart change_chart delete_pods run_commands; do
  scene kubernetes/scenes "$name"
done
conclude
