<!-- Names the jars of minio-java. minio-java.sh downloads them, and passes the version. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>test</groupId>
  <artifactId>minio-java</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>io.minio</groupId>
      <artifactId>minio</artifactId>
      <version>${sdk}</version>
    </dependency>
  </dependencies>
</project>
