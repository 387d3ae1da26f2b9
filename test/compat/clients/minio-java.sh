#!/bin/sh
# Two widely used releases of minio-java. This SDK rejects unknown elements in some XML responses.
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../suite.sh"

for version in 8.2.2 8.5.17; do
  jars=$SHERD_COMPAT_DIR/minio-java-$version
  if [ ! -d "$jars" ]; then
    mvn --quiet --batch-mode --file "$here/minio-java-pom.xml" -Dsdk="$version" \
      dependency:copy-dependencies -DoutputDirectory="$jars"
  fi

  check "minio-java $version parses the results of uploads, copies and listings" \
    java -cp "$jars/*" "$here/minio-java.java" "java-$version"
done
finish
