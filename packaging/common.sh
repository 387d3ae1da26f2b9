# Sourced by the scripts that make or test packages, in the root of the repository.
# shellcheck shell=sh disable=SC2034

version=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' package.json)
# dpkg and rpm sort 1.0.0~rc.1 before 1.0.0. Names of files keep the hyphen, because a download page may change a tilde.
package_version=$(echo "$version" | tr - '~')
# The oldest C library with which the executables start.
OLDEST_GLIBC=2.26

# Tests take 1, which is four times as fast.
: "${GZIP_LEVEL:=6}"
: "${SOURCE_DATE_EPOCH:=$(git log -1 --format=%ct)}"
export SOURCE_DATE_EPOCH
