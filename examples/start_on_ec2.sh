#!/bin/sh
# Starts temporary nodes on Amazon EC2 spot instances, as many as the farm asks for:
#
#   flamenco-p2p provider set --max 20 -- sh start_on_ec2.sh LAUNCH-TEMPLATE IMAGE [LINK-FILE]
#
# LAUNCH-TEMPLATE names the instance type, a system with Docker, and a network from which the
# machines and the farm reach each other. IMAGE is where you have pushed the image of `Dockerfile`.
# For an image in ECR, the system needs `aws`, and the template a role that may read the image.
# The template's own user data does not run: this script replaces it.
# A locked farm needs LINK-FILE: a file with a link of the role "everything" in its first line.
# Whoever can read the instances' user data can use that link.
set -eu
template=${1:?Give the name of a launch template.}
image=${2:?Give the name of a container image.}
link=
if [ $# -gt 2 ]; then
  read -r link _ <"$3" || [ -n "$link" ] || { echo "There is no link in $3."; exit 1; }
fi

registry=${image%%/*} login=
case $registry in *.dkr.ecr.*)
  region=${registry#*.dkr.ecr.}
  login="aws ecr get-login-password --region '${region%%.*}' | docker login --username AWS --password-stdin '$registry'"
esac

# Whatever happens there, a machine powers off, which terminates it: when the node has ended,
# when it does not run after ten minutes, and after twelve hours. On some systems Docker starts only
# after the user data has ended, so that runs a second time, as a service.
boot="#!/bin/sh
if [ \$# = 0 ]; then
  shutdown -h +720
  systemd-run --no-block --on-active=10m /bin/sh -c 'timeout 60 docker top farm || shutdown -h now' &&
    systemd-run --no-block -p Wants=docker.service -p After=docker.service /bin/sh \"\$0\" node ||
    shutdown -h now
  exit
fi
$login
docker run --rm --name farm --network host --stop-timeout 100 --env FLAMENCO_P2P_JOIN='$FLAMENCO_JOIN' \\
  --env FLAMENCO_P2P_CODE='$link' '$image' \\
  --warning-url http://169.254.169.254/latest/meta-data/spot/instance-action
shutdown -h now"

# The token keeps the command's own retries from starting machines twice.
if answer=$(aws ec2 run-instances \
  --launch-template "LaunchTemplateName=$template" \
  --count "1:$FLAMENCO_MACHINES" \
  --client-token "$FLAMENCO_REQUEST" \
  --instance-market-options MarketType=spot \
  --instance-initiated-shutdown-behavior terminate \
  --tag-specifications "ResourceType=instance,Tags=[{Key=flamenco-request,Value=$FLAMENCO_REQUEST}]" \
  --user-data "$boot" \
  --query 'Instances[].InstanceId' --output text 2>&1); then
  echo "$answer"
  exit 0
fi
echo "$answer"
case $answer in
  # 75 tells the farm that no machine was started, so it asks again after the cooling time.
  *InsufficientInstanceCapacity* | *MaxSpotInstanceCountExceeded*) exit 75 ;;
  *) exit 1 ;;
esac
