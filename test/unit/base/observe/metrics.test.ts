/** Metrics: counts in, Prometheus text out; names and labels as dashboards ask for them; bounded and cheap. */
import { expect, test } from "bun:test";
import { OPERATIONS } from "#api/s3/operations.ts";
import { VERSION } from "#app/config/version.ts";
import { Metrics, metricsKindOf } from "#base/observe/metrics/metrics.ts";
import { parseProcess } from "#base/observe/metrics/process-usage.ts";
import { BUCKETS_MAX } from "#base/observe/metrics/request-counters.ts";
import { operationNamed } from "#base/observe/served-operation.ts";
import { addKmsMetrics } from "#domain/kms/metrics.ts";
import { setUp, USAGE } from "./metric-samples.ts";

const rowOf = (name: string) => OPERATIONS.find((row) => row.name === name) ?? operationNamed(name);

/** Samples by "name{labels}", without the server label. */
function samplesOf(text: string): Map<string, number> {
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    lines.map((line) => {
      const at = line.lastIndexOf(" ");
      const name = line.slice(0, at).replace(/,?server="127\.0\.0\.1:9000"/, "");
      return [name.replace("{}", ""), Number(line.slice(at + 1))];
    }),
  );
}

test("requests are counted by API, by outcome and by time to the first byte", async () => {
  const { metrics } = setUp();
  for (const [status, seconds] of [
    [200, 0.01],
    [206, 0.3],
    [404, 0.05],
    [503, 11],
  ] as const) {
    metrics.requests.begin(rowOf("GetObject"), "b");
    metrics.requests.end(rowOf("GetObject"), "b", status, seconds, 0, 100);
  }
  metrics.requests.begin(rowOf("PutObject"), "b");
  metrics.requests.rejected.timestamp++;
  const samples = samplesOf(await metrics.render("node"));
  const of = (name: string) => samples.get(`minio_s3_requests_${name}`);
  expect([
    of('total{api="getobject"}'),
    of('errors_total{api="getobject"}'),
    of('4xx_errors_total{api="getobject"}'),
    of('5xx_errors_total{api="getobject"}'),
  ]).toEqual([4, 2, 1, 1]);
  expect([of('inflight_total{api="getobject"}'), of('inflight_total{api="putobject"}')]).toEqual([0, 1]);
  expect([of("rejected_timestamp_total"), of("rejected_auth_total")]).toEqual([1, 0]);
  const upTo = (le: string) => of(`ttfb_seconds_distribution{api="getobject",le="${le}"}`);
  expect([upTo("0.05"), upTo("0.25"), upTo("0.5"), upTo("10"), upTo("+Inf")]).toEqual([2, 2, 3, 3, 4]);
  expect(samples.get("minio_s3_traffic_sent_bytes")).toBe(400);
});

test("node metrics cover drives, process and sherd's own parts, and unknown values are left out", async () => {
  const { metrics } = setUp({ ...USAGE, virtualBytes: null });
  const samples = samplesOf(await metrics.render("node"));
  expect(samples.get("minio_node_drive_offline_total")).toBe(1);
  expect(samples.get('minio_node_drive_free_bytes{drive="/d1",pool_index="0",set_index="0",drive_index="0"}')).toBe(
    400,
  );
  expect([...samples.keys()].some((name) => /free_bytes.*\/d2/.test(name))).toBe(false);
  expect(samples.get("minio_node_process_cpu_total_seconds")).toBe(12.5);
  expect(samples.has("minio_node_process_virtual_memory_bytes")).toBe(false);
  expect(samples.get("minio_heal_objects_heal_total")).toBe(10);
  expect(samples.get("sherd_group_sync_callers_total")).toBe(80);
  const log = (what: string): number | undefined => samples.get(`sherd_commit_log_${what}{drive="/d1"}`);
  expect([log("used_bytes"), log("size_bytes"), log("records_total"), log("syncs_total")]).toEqual([
    7e6, 67_108_864, 640, 40,
  ]);
  expect([log("unapplied_keys"), log("applied_keys_total"), log("checkpoint_age_seconds")]).toEqual([140, 500, 2.5]);
  expect([log("failures_total"), log("writable")]).toEqual([1, 0]);
  expect(samples.get(`minio_software_version_info{version="${VERSION}"}`)).toBe(1);
});

test("cluster metrics cover capacity with and without parity, and the health of each set", async () => {
  const samples = samplesOf(await setUp().metrics.render("cluster"));
  expect(samples.get("minio_cluster_capacity_raw_total_bytes")).toBe(1000);
  expect(samples.get("minio_cluster_capacity_usable_total_bytes")).toBe(500);
  expect(samples.get("minio_cluster_health_status")).toBe(1);
  expect(samples.get("minio_cluster_write_quorum")).toBe(3);
  expect(samples.get("minio_cluster_bucket_total")).toBe(1);
  expect(samples.get("minio_cluster_usage_total_bytes")).toBe(4096);
  expect(samples.get("minio_cluster_usage_object_total")).toBe(2);
  expect(samples.get('minio_cluster_health_erasure_set_online_drives{pool="0",set="0"}')).toBe(3);
});

test("existing buckets have counters of their own, and their number is bounded", async () => {
  const { metrics } = setUp();
  metrics.requests.end(rowOf("HeadBucket"), "made-up", 404, 0, 0, 0);
  for (let i = 0; i < BUCKETS_MAX + 5; i++) metrics.requests.end(rowOf("PutObject"), `b${i}`, 200, 0, 10, 0);
  metrics.requests.end(rowOf("PutObject"), "b1", 403, 0, 0, 0);
  const samples = samplesOf(await metrics.render("bucket"));
  expect(samples.get('minio_bucket_requests_total{bucket="b1",api="putobject"}')).toBe(2);
  expect(samples.get('minio_bucket_requests_4xx_errors_total{bucket="b1",api="putobject"}')).toBe(1);
  expect(samples.get('minio_bucket_traffic_received_bytes{bucket="b1"}')).toBe(10);
  expect([...samples.keys()].some((name) => name.includes("made-up"))).toBe(false);
  expect(samples.get("sherd_bucket_requests_uncounted_total")).toBe(5);
});

test("a deleted bucket loses its counters, and no request that ends later brings them back", () => {
  const { requests } = setUp().metrics;
  for (const bucket of ["deleted", "kept"]) requests.end(rowOf("PutObject"), bucket, 200, 0, 10, 0);
  const inFlight = requests.begin(rowOf("GetObject"), "deleted");

  requests.keepBuckets(new Set(["kept"]));
  requests.end(rowOf("GetObject"), "deleted", 200, 0, 0, 10, inFlight);
  requests.end(rowOf("DeleteBucket"), "deleted", 204, 0, 0, 0);
  requests.end({ ...operationNamed("Preflight"), provesBucket: false }, "made-up", 200, 0, 0, 0);
  expect([...requests.buckets.keys()]).toEqual(["kept"]);
});

test("bucket metrics cover usage", async () => {
  const samples = samplesOf(await setUp().metrics.render("bucket"));
  expect(samples.get('minio_bucket_usage_object_total{bucket="b"}')).toBe(2);
  expect(samples.get('minio_bucket_usage_version_total{bucket="b"}')).toBe(4);
  expect(samples.get('minio_bucket_usage_deletemarker_total{bucket="b"}')).toBe(1);
  expect(samples.get('minio_bucket_usage_total_bytes{bucket="b"}')).toBe(4096);
  expect(samples.get('minio_bucket_objects_size_distribution{bucket="b",range="LESS_THAN_1024_B"}')).toBe(4);
  expect(samples.get('minio_bucket_objects_version_distribution{bucket="b",range="UNVERSIONED"}')).toBe(1);
});

test("requests of a bucket count as in flight until they end", async () => {
  const { requests } = setUp().metrics;
  requests.end(rowOf("GetObject"), "b", 200, 0, 0, 0); // the bucket has counters from now on
  const begun = requests.begin(rowOf("GetObject"), "b");
  expect(requests.buckets.get("b")?.apis.get("GetObject")?.inflight).toBe(1);
  requests.end(rowOf("GetObject"), "b", 200, 0, 0, 0, begun);
  requests.end(rowOf("GetObject"), "new", 200, 0, 0, 0, requests.begin(rowOf("GetObject"), "new"));
  expect([...requests.buckets.values()].map(({ apis }) => apis.get("GetObject")?.inflight)).toEqual([0, 0]);
});

test("the drive, KMS, scanner and repair metrics of MinIO's dashboards exist", async () => {
  const samples = samplesOf(await setUp().metrics.render("cluster"));
  const drive = (what: string): number | undefined => samples.get(`minio_node_drive_${what}{drive="/d1"}`);
  expect(["errors_availability", "errors_timeout", "errors_ioerror", "io_waiting"].map(drive)).toEqual([0, 1, 2, 3]);
  expect(samples.get('minio_node_drive_latency_us{drive="/d1",api="storage.commit"}')).toBe(1500);
  const kms = (what: string): number | undefined => samples.get(`minio_cluster_kms_${what}`);
  expect(["online", "request_success", "request_error", "request_failure"].map(kms)).toEqual([1, 5, 1, 2]);
  expect(samples.get("minio_usage_last_activity_nano_seconds")).toBe(2e9);
  expect(samples.get("minio_heal_time_last_activity_nano_seconds")).toBe(1e9);
  expect(samples.get("minio_node_scanner_bucket_scans_finished")).toBe(7);
});

test("a KMS that does not respond counts as offline, and the scrape does not wait for it", async () => {
  const { clock } = setUp();
  const metrics = new Metrics({ server: "127.0.0.1:9000" });
  const asked = Promise.withResolvers<void>();
  const status = (): Promise<never> => {
    asked.resolve();
    return new Promise(() => undefined);
  };
  addKmsMetrics(metrics, { status, succeeded: 0, refused: 0, failed: 0 }, clock);

  const scrape = metrics.render("node");
  await asked.promise;
  clock.advance(5_000, 0);
  expect(samplesOf(await scrape).get("minio_cluster_kms_online")).toBe(0);
});

test("the scrub's period and the validity of certificates are in seconds", async () => {
  const samples = samplesOf(await setUp().metrics.render("node"));
  const certificate = (what: string) => samples.get(`sherd_certificate_${what}_timestamp_seconds{folder="/certs"}`);
  expect(["start", "expiry"].map(certificate)).toEqual([1_893_456_000, 1_901_232_000]);
  expect(samples.get("sherd_scrub_period_seconds")).toBe(2_592_000);
});

test("resource metrics cover the machine's memory and load", async () => {
  const samples = samplesOf(await setUp().metrics.render("resource"));
  expect(samples.get("minio_node_mem_used_perc")).toBe(75);
  expect(samples.get("minio_node_cpu_avg_load5")).toBe(0.25);
});

test("scrapes do not disturb each other and every family has help and type", async () => {
  const { metrics } = setUp();
  metrics.requests.end(rowOf("GetObject"), "b", 200, 0.01, 0, 1);
  const [a, b] = await Promise.all([metrics.render("cluster"), metrics.render("cluster")]);
  expect(a).toBe(b);
  expect(a.match(/^# HELP /gm)?.length).toBe(a.match(/^# TYPE /gm)?.length ?? 0);
  expect(a).toContain('minio_s3_requests_total{api="getobject",server="127.0.0.1:9000"} 1');
});

test("the lag of the event loop is how late a timer fires", () => {
  const { clock, lag } = setUp();
  lag.start();
  clock.advance(500, 120);
  clock.advance(380, 0); // until the next half second
  expect({ lastSeconds: lag.lastSeconds, maxSeconds: lag.maxSeconds }).toEqual({ lastSeconds: 0, maxSeconds: 0.12 });
  lag.stop();
  clock.advance(500, 300);
  expect(lag.maxSeconds).toBe(0.12);
});

test("process numbers are read from /proc whatever the program is called", () => {
  const stat = `7 (a ) b) S ${Array.from({ length: 40 }, (_, i) => i + 1).join(" ")}`;
  const parsed = parseProcess({
    stat,
    status: "Name:\tx\nVmHWM:\t  200 kB\nVmRSS:\t  100 kB\nThreads:\t12\n",
    io: "rchar: 5\nsyscr: 3\n",
    limits:
      "Limit  Soft Limit  Hard Limit  Units\nMax open files            1024                 4096                 files\n",
    memory: "MemTotal:       10 kB\n",
    load: "0.10 0.20 0.30 1/2 3\n",
  });
  expect(parsed).toMatchObject({
    cpuSeconds: 0.23,
    virtualBytes: 20,
    residentBytes: 102400,
    threads: 12,
    openFilesMax: 1024,
    load: [0.1, 0.2, 0.3],
  });
  expect(parseProcess({ stat: "", status: "", io: "", limits: "", memory: "", load: "" })).toMatchObject({
    cpuSeconds: null,
    residentBytes: null,
    load: [],
  });
});

test.each([
  ["/minio/v2/metrics/node", "node"],
  ["/minio/v2/metrics/cluster", "cluster"],
  ["/minio/v2/metrics/bucket", "bucket"],
  ["/minio/v2/metrics/resource", "resource"],
  ["/minio/v2/metrics/", null],
  ["/minio/v2/metrics/node/x", null],
  ["/bucket/minio/v2/metrics/node", null],
] as const)("the path %s asks for %p", (path, kind) => {
  expect(metricsKindOf(path)).toBe(kind);
});
