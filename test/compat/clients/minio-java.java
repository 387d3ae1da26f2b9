// The calls of a typical Java application, for minio-java.sh. The argument is the name of a new bucket.
import io.minio.*;
import java.io.ByteArrayInputStream;
import java.util.ArrayList;
import java.util.List;

class MinioJava {
  static final int MIB = 1024 * 1024;

  public static void main(String[] args) throws Exception {
    String bucket = args[0];
    MinioClient client = MinioClient.builder()
        .endpoint(System.getenv("ENDPOINT"))
        .credentials(System.getenv("AWS_ACCESS_KEY_ID"), System.getenv("AWS_SECRET_ACCESS_KEY"))
        .build();
    client.makeBucket(MakeBucketArgs.builder().bucket(bucket).build());

    for (int size : List.of(1, 6)) {
      var content = new ByteArrayInputStream(new byte[size * MIB]);
      var upload = PutObjectArgs.builder().bucket(bucket).object("/put/" + size).stream(content, size * MIB, 5 * MIB);
      requireEtag(client, client.putObject(upload.build()));
    }

    var original = CopySource.builder().bucket(bucket).object("/put/1").build();
    var copy = CopyObjectArgs.builder().bucket(bucket).object("copy").source(original);
    requireEtag(client, client.copyObject(copy.build()));

    var part = ComposeSource.builder().bucket(bucket).object("put/6").build();
    var composed = ComposeObjectArgs.builder().bucket(bucket).object("composed").sources(List.of(part, part));
    requireEtag(client, client.composeObject(composed.build()));

    for (boolean withVersions : List.of(false, true)) {
      var listing = ListObjectsArgs.builder().bucket(bucket).recursive(true).includeVersions(withVersions);
      var keys = new ArrayList<String>();
      for (var item : client.listObjects(listing.build())) keys.add(item.get().objectName());
      if (!keys.equals(List.of("composed", "copy", "put/1", "put/6"))) throw new AssertionError(keys);
    }

    client.listBuckets();
    System.exit(0); // the SDK's idle threads would keep the process alive
  }

  static void requireEtag(MinioClient client, ObjectWriteResponse written) throws Exception {
    var stat = client.statObject(StatObjectArgs.builder().bucket(written.bucket()).object(written.object()).build());
    if (written.etag() == null || !written.etag().contains(stat.etag())) {
      throw new AssertionError(written.object() + " has the ETag " + written.etag());
    }
  }
}
