#!/bin/sh
# A package under a systemd of its own: installed, started in the place of MinIO on its settings and drives, upgraded and
# removed. systemd runs in a copy of this machine's system, which lies over it in memory and vanishes with the test.
#   service.sh deb|rpm
# Needs root, overlayfs and systemd-nspawn.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
fixtures=$PWD/test/fixtures/takeover
system=$WORK/memory/system
format=$1

lay_copy() {
  mkdir "$WORK/memory" && mount -t tmpfs tmpfs "$WORK/memory" && mkdir "$system" "$WORK/memory/changes" "$WORK/memory/work" &&
    mount -t overlay overlay -o "lowerdir=/,upperdir=$WORK/memory/changes,workdir=$WORK/memory/work" "$system"
}

# The parts of this script: `prepare` begins in mounts of its own, which end with it; `try` is run by the systemd of the copy.
case ${2:-} in
  '')
    needs dpkg-deb dpkg
    needs systemd-nspawn systemd-container
    needs adduser adduser
    [ "$format" = deb ] || needs rpmbuild rpm
    export GZIP_LEVEL=1
    built "$format"
    exec unshare --mount sh "$0" "$format" prepare
    ;;
  prepare)
    lay_copy 2> /dev/null || skip "a copy of the system needs root and overlayfs"
    . packaging/common.sh
    case $format in
      deb) cp "dist/sherd_${version}_$(dpkg --print-architecture).deb" "$system/root/sherd.deb" ;;
      rpm) cp "dist/sherd-$version.$(uname -m).rpm" "$system/root/sherd.rpm" ;;
    esac
    mkdir "$system/mnt/minio"
    tar -xzf "$fixtures/set4.tar.gz" -C "$system/mnt/minio" --no-same-owner
    cat > "$system/lib/systemd/system/try.service" <<UNIT
[Service]
Type=oneshot
Environment=WORK=/root HOME=/root VERSION=$version
StandardOutput=file:/root/output
StandardError=inherit
ExecStart=/bin/sh $PWD/test/compat/service.sh $format try
ExecStopPost=systemctl poweroff --force
UNIT
    # The copy lacks a clone that lies below /tmp, or on another file system.
    systemd-nspawn --quiet --directory="$system" --bind-ro="$PWD" --register=no --keep-unit --private-network \
      --boot systemd.unit=try.service > "$WORK/boot.log" 2>&1 < /dev/null
    [ -s "$system/root/output" ] || { tail -n 5 "$WORK/boot.log"; skip "systemd does not start in a container here"; }
    cat "$system/root/output"
    exit
    ;;
esac

answers() { # PATH STATUS
  says "$2" curl -s -o /dev/null -w '%{http_code}' "http://127.0.0.1:9000/$1"
}

# On Debian, rpm knows of no installed package. It takes the same version again only if it is told to.
case $format in
  deb)
    install_package() { dpkg -i /root/sherd.deb; }
    remove_package() { dpkg --purge sherd; }
    is_older_than() { dpkg --compare-versions "$(dpkg-query -W -f '${Version}' sherd)" lt "$1"; }
    ;;
  rpm)
    install_package() { rpm --upgrade --nodeps --replacepkgs /root/sherd.rpm; }
    remove_package() { rpm --erase sherd && grep eu-north-1 /etc/default/sherd.rpmsave && rm /etc/default/sherd.rpmsave; }
    is_older_than() { [ "$(rpm --eval "%{lua: print(rpm.vercmp('$(rpm -q --qf '%{VERSION}' sherd)', '$1'))}")" = -1 ]; }
    ;;
esac

check "it can be installed" install_package
check "... and starts nothing" says inactive sh -c 'systemctl is-active sherd; true'
check "... with settings that others cannot read" says 640 stat -c %a /etc/default/sherd
case $VERSION in *-*) check "... as a version before ${VERSION%%-*}" is_older_than "${VERSION%%-*}" ;; esac
check "its unit is a valid one" systemd-analyze verify sherd.service
check "a page of the manual comes with it" says SHERD_ROOT_USER man sherd

volumes='/mnt/minio/drive{1...4}'
if [ -e /mnt/minio/d1 ]; then volumes='/mnt/minio/d{1...4}'; fi
chown -R minio-user: /mnt/minio
cat > /etc/default/minio <<SETTINGS
MINIO_VOLUMES="$volumes"
MINIO_OPTS="--address 127.0.0.1:9000 --console-address :9001"
MINIO_ROOT_USER=minio
MINIO_ROOT_PASSWORD="a secret with blanks"
# All drives are in the same memory.
MINIO_CI_CD=1
SETTINGS
printf '[Service]\nExecStart=sleep infinity\n' > /lib/systemd/system/minio.service
systemctl daemon-reload
systemctl start minio
check "the service starts on MinIO's settings" systemctl start sherd
check "... and stops MinIO" says inactive sh -c 'systemctl is-active minio; true'
if [ -e /mnt/minio/d1 ]; then check "... serves MinIO's buckets" answers plain/ 403; fi
check "... and no others" answers not-there/ 404
check "... as minio-user" says minio-user ps -o user= -C sherd
check "it reads its certificates again" systemctl reload sherd

echo 'SHERD_REGION=eu-north-1' >> /etc/default/sherd
before=$(systemctl show -P MainPID sherd)
check "a newer package can be installed over it" install_package
check "... restarts the service" sh -c '[ "$(systemctl show -P MainPID sherd)" != "$1" ]' sh "$before"
check "... which serves" answers minio/health/live 200
check "... and leaves the settings as they are" grep -q eu-north-1 /etc/default/sherd

check "the package can be removed" remove_package
check "... with its service" says inactive sh -c 'systemctl is-active sherd; true'
check "... without a trace but its user" sh -c '! find /etc /usr -name "*sherd*" | grep .'
check "... and the drives stay as they are" says minio-user find /mnt/minio -name xl.meta -printf %u
finish
