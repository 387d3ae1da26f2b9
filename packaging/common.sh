# Sourced by the scripts that make or test packages, in the root of the repository.
# shellcheck shell=sh disable=SC2034

version=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' package.json)
# dpkg and rpm sort 1.0.0~rc.1 before 1.0.0. Names of files keep the hyphen, because a download page may change a tilde.
package_version=$(echo "$version" | tr - '~')
# Docker and Kubernetes expand the short name sherd:VERSION to this name, and containerd looks up only full names.
image_name=docker.io/library/sherd:$version
# The oldest C library with which the executables start.
OLDEST_GLIBC=2.26

# Tests take 1, which is four times as fast.
: "${GZIP_LEVEL:=6}"
if [ -e .git ]; then
  : "${SOURCE_DATE_EPOCH:=$(git log -1 --format=%ct)}"
else
  # `git archive` gives every file the time of the commit.
  : "${SOURCE_DATE_EPOCH:=$(stat -c %Y package.json)}"
fi
export SOURCE_DATE_EPOCH
