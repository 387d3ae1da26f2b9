"""Renders the Helm chart with several sets of values, and checks each object against the schemas of Kubernetes.

    chart.py CHART [MINIO_CHART]      HELM names the program; without it, the one of PATH

The job's script runs against the empty server at ENDPOINT, whose root is SHERD_ROOT_USER and SHERD_ROOT_PASSWORD. Its
`mc` is a link to the executable SHERD_BIN, as in the image.

With a checkout of MinIO's chart, both charts must make the same of the same values where Kubernetes refuses a change, or where others
rely on it: selectors, volume claims, services, names of secrets. Last line "N passed, N failed, N skipped".
"""
import base64
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import kubernetes_validate
import yaml

KUBERNETES = "1.34"
VALUES = {
    "the defaults": "{}",
    "one pod": "{mode: standalone, replicas: 1}",
    "two pools with TLS": """
        {mode: distributed, replicas: 4, drivesPerNode: 4, pools: 2, tls: {enabled: true, certSecret: x},
         ingress: {enabled: true, hosts: [a.example]}, persistence: {size: 10Gi, storageClass: fast}, networkPolicy: {enabled: true},
         metrics: {serviceMonitor: {enabled: true, includeNode: true}}, buckets: [{name: b, policy: download, versioning: true}]}""",
    "one pod with everything": """
        {mode: standalone, replicas: 1, existingSecret: mine, service: {type: NodePort},
         consoleService: {type: LoadBalancer, loadBalancerIP: 192.0.2.1}, consoleIngress: {enabled: true, hosts: [c.example]},
         persistence: {storageClass: "-", subPath: x, annotations: {a: b}}, extraSecret: conf, trustedCertsSecret: cas,
         environment: {MINIO_REGION: "{{ .Release.Name }}"},
         oidc: {enabled: true, configUrl: "http://x", clientId: a, existingClientSecretName: s, existingClientSecretKey: k},
         policies: [{name: p, statements: [{resources: ["arn:aws:s3:::a/*"], actions: ["s3:GetObject"],
           conditions: [{StringEquals: '"aws:username": "alice"'}]}]}],
         users: [{accessKey: alice, secretKey: alice-secret, policy: p}, {accessKey: bob, existingSecret: s, existingSecretKey: k, policy: p}],
         svcaccts: [{accessKey: service, secretKey: service-secret, user: alice}], customCommands: [{command: admin info myminio}],
         networkPolicy: {enabled: true, allowExternal: false, egress: {enabled: true, ports: [{port: 53, protocol: UDP}], to: []}}}""",
}


def render(chart, values):
    """Returns the objects by kind and name."""
    command = [os.environ.get("HELM", "helm"), "template", "release", chart, "--kube-version", KUBERNETES + ".0", "-f", "-",
               "--set", "image.repository=sherd,image.tag=0"]
    done = subprocess.run(command, input=values, capture_output=True, text=True)
    if done.returncode:
        raise ValueError(done.stderr)
    return {(one["kind"], one["metadata"]["name"]): one for one in yaml.safe_load_all(done.stdout) if one}


def fixed(one):
    """Returns what must stay when one chart takes the place of the other, or None."""
    spec = one.get("spec", {})
    match one["kind"]:
        case "StatefulSet":
            keys = ("serviceName", "podManagementPolicy", "selector", "volumeClaimTemplates", "replicas")
            return {key: spec.get(key) for key in keys}
        case "Deployment":
            return {key: spec.get(key) for key in ("selector", "replicas")}
        case "PersistentVolumeClaim":
            return spec
        case "Service":
            ports = [(port["name"], int(port["port"])) for port in spec["ports"]]
            return [ports, spec.get("type", "ClusterIP"), spec["selector"]]
        case "Secret":
            return sorted(one["data"])
        case "ServiceAccount":
            return True
        case "Ingress":
            return [(rule.get("host"), path["path"], path["backend"]) for rule in spec["rules"] for path in rule["http"]["paths"]]
        case "NetworkPolicy":
            return spec["podSelector"]


def differences(chart, other, values):
    ours, theirs = render(chart, values), render(other, values)
    for key, one in theirs.items():
        if key[1].endswith("-post-job"):
            continue  # ours needs no rule of its own
        wanted = fixed(one)
        if wanted is not None and (key not in ours or fixed(ours[key]) != wanted):
            yield f"{key}: {wanted} became {fixed(ours[key]) if key in ours else 'nothing'}"


def objections(chart, values):
    for key, one in render(chart, values).items():
        if one["apiVersion"].split("/")[0] in ("monitoring.coreos.com", "cert-manager.io"):
            continue  # Kubernetes has no schemas of them
        try:
            kubernetes_validate.validate(one, KUBERNETES, strict=True)
        except kubernetes_validate.ValidationError as error:
            yield f"{key}: {error.message}"


SECRETS = """
    {mode: distributed, replicas: 4, rootPassword: HIDDEN-root, persistence: {enabled: false}, tls: {enabled: true, certSecret: x},
     environment: {MINIO_KMS_SECRET_KEY: "k:HIDDEN", MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD: HIDDEN-ldap, MINIO_REGION: here},
     oidc: {enabled: true, configUrl: "http://x", clientId: a, clientSecret: HIDDEN-oidc},
     users: [{accessKey: alice, secretKey: HIDDEN-user}], svcaccts: [{accessKey: service, secretKey: HIDDEN-key, user: alice}],
     customCommands: [{command: admin user add myminio bob HIDDEN-command}]}"""
VALUES["secrets in the values"] = SECRETS
RESIZE = "{replicas: 4, drivesPerNode: 2, resizeFrom: {mode: standalone}}"


def weaknesses(chart):
    """Yields what the chart leaves open with values that are full of secrets."""
    objects = render(chart, SECRETS)
    for key, one in objects.items():
        text = yaml.dump(one, width=10000)
        if key[0] != "Secret" and "HIDDEN" in text:
            yield f"{key} shows a secret"
        for word in ("--insecure", "MINIO_PROMETHEUS_AUTH_TYPE"):
            if word in text:
                yield f"{key} has {word}"
        if key[0] not in ("StatefulSet", "Job"):
            continue
        pod = one["spec"]["template"]["spec"]
        container = pod["containers"][0]
        if not pod.get("securityContext", {}).get("runAsUser") or not container.get("securityContext"):
            yield f"{key} may run as root"
        sources = {one["name"]: one["valueFrom"]["secretKeyRef"] for one in container["env"] if "valueFrom" in one}
        wanted = ["USER_0", "KEY_0"] if key[0] == "Job" else ["SHERD_CLUSTER_SECRET", "MINIO_KMS_SECRET_KEY", "MINIO_IDENTITY_OPENID_CLIENT_SECRET"]
        for name in wanted:
            secret = objects.get(("Secret", sources.get(name, {}).get("name")), {})
            if sources.get(name, {}).get("key") not in {**secret.get("data", {}), **secret.get("stringData", {})}:
                yield f"{key} gets {name} from no secret of the chart"


def pool_steps(chart):
    """The steps of docs/operate/pools.md: which pods exist, and which pools their arguments name."""
    steps = [("pools: 1", 0, 4, ["0...3"]), ("pools: 2, pendingPools: 1", 0, 4, ["0...3", "4...7"]),
             ("pools: 2", 0, 8, ["0...3", "4...7"]), ("pools: 2, removedPools: 1", 4, 4, ["4...7"]),
             ("pools: 3, removedPools: 1, pendingPools: 1", 4, 4, ["4...7", "8...11"])]
    templates = []
    for values, first, pods, pools in steps:
        spec = render(chart, "{replicas: 4, rootPassword: the-same, %s}" % values)["StatefulSet", "release-minio"]["spec"]
        named = [one.split("{")[1].split("}")[0] for one in spec["template"]["spec"]["containers"][0]["args"] if "://" in one]
        found = (spec.get("ordinals", {}).get("start", 0), spec["replicas"], named)
        templates.append(spec["template"])
        if found != (first, pods, pools):
            yield f"{values}: {found}"
    if templates[1] != templates[2]:
        yield "starting the new pods restarts the old ones again"
    try:
        render(chart, "{pools: 2, removedPools: 1, pendingPools: 1}")
        yield "values that leave no pod are accepted"
    except ValueError:
        pass


def resize_steps(chart):
    """The steps of docs/deploy/kubernetes.md: the pods, their volumes, their argument and the old one."""
    def url(pods, drives=""):
        return f"http://release-minio-{pods}.release-minio-svc.default.svc/export{drives}"

    four, five, single = url("{0...3}"), url("{0...4}"), url("single")
    two, three = url("{0...3}", "-{0...1}"), url("{0...3}", "-{0...2}")
    steps = {
        "replicas: 5, resizeFrom: {replicas: 4, state: pending}": [(4, "export", five, four)],
        "replicas: 5, resizeFrom: {replicas: 4}": [(5, "export", five, four)],
        "replicas: 5, resizeFrom: {replicas: 4, state: done}": [(5, "export", five, None)],
        "replicas: 4, resizeFrom: {replicas: 5}": [(5, "export", four, five)],
        "replicas: 4, resizeFrom: {replicas: 5, state: done}": [(4, "export", four, None)],
        "replicas: 4, resizeFrom: {replicas: 1, state: pending}": [(1, "export", four, url("0"))],
        "replicas: 4, drivesPerNode: 2, resizeFrom: {drivesPerNode: 1}": [(4, "export export-0 export-1", two, four)],
        "replicas: 4, drivesPerNode: 2, resizeFrom: {drivesPerNode: 3}": [(4, "export-0 export-1 export-2", two, three)],
        "replicas: 4, drivesPerNode: 2, resizeFrom: {drivesPerNode: 3, state: done}": [(4, "export-0 export-1", two, None)],
        "replicas: 4, drivesPerNode: 2, resizeFrom: {mode: standalone}": [(4, "export-0 export-1", two, single), (1, "export", two, single)],
    }
    pods = []
    for values, wanted in steps.items():
        objects = render(chart, "{rootPassword: the-same, %s}" % values)
        specs = [one["spec"] for (kind, _), one in objects.items() if kind in ("StatefulSet", "Deployment")]
        found = sorted(map(shape_of, specs), reverse=True)
        pods.append(specs[0]["template"])
        if found != wanted:
            yield f"{values}: {found}"
    if pods[0] != pods[1]:
        yield "starting the new pods restarts the old ones again"

    for values in ("{replicas: 5, pools: 2, resizeFrom: {replicas: 4}}", "{resizeFrom: {replicas: 4, state: finished}}",
                   "{pools: 2, pendingPools: 1, resizeFrom: {drivesPerNode: 2}}"):
        try:
            render(chart, values)
            yield f"{values} is accepted"
        except ValueError:
            pass


def shape_of(spec):
    container = spec["template"]["spec"]["containers"][0]
    volumes = " ".join(one["name"] for one in container["volumeMounts"] if one["name"].startswith("export"))
    old = next((one["value"] for one in container["env"] if one["name"] == "SHERD_RESIZE_FROM"), None)
    return spec["replicas"], volumes, container["args"][-1], old


JOB = """
    mcImage: {repository: quay.io/minio/mc, tag: old}
    buckets: [{name: public, policy: download, versioning: true}, {name: locked, policy: none, objectlocking: true}]
    policies: [{name: reader, statements: [{resources: ["arn:aws:s3:::public/*"], actions: ["s3:GetObject"]}]}]
    users: [{accessKey: alice, secretKey: "alice's $ecret", policy: reader}]
    svcaccts: [{accessKey: service, secretKey: service-secret, user: alice,
                policy: {statements: [{resources: ["arn:aws:s3:::public/limited/*"], actions: ["s3:GetObject"]}]}}]
    customCommands: [{command: mb --ignore-existing myminio/custom}]
"""
# What mc must say after the job.
MADE = {"ls myminio": "custom", "anonymous get myminio/public": "download", "version info myminio/public": "Enabled",
        "version info myminio/locked": "Enabled", "admin user info myminio alice": "reader",
        "admin accesskey info myminio service": "public/limited/"}


def job_runs(chart):
    """Runs the job's script twice as its pod would: with its variables, not as root, and with one folder to write to."""
    root = {"rootUser": os.environ["SHERD_ROOT_USER"], "rootPassword": os.environ["SHERD_ROOT_PASSWORD"]}
    objects = render(chart, json.dumps({**yaml.safe_load(JOB), **root}))
    container = objects["Job", "release-minio-post-job"]["spec"]["template"]["spec"]["containers"][0]
    if not container["image"].startswith("sherd:"):
        yield f"its image is {container['image']}"

    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        make_pod_files(folder, objects["Secret", "release-minio-provision"]["stringData"])
        variables = {one["name"]: value_of(one, objects) for one in container["env"]}
        variables.update(URL=os.environ["ENDPOINT"], HOME="/", PATH=f"{folder}/bin:/usr/bin:/bin")
        user = 1000 if os.getuid() == 0 else None

        def run(*command):
            return subprocess.run(command, env=variables, cwd="/", user=user, text=True, timeout=300,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

        for which in ("first", "second"):
            done = run("/bin/sh", f"{folder}/config/run.sh")
            if done.returncode:
                yield f"the {which} run failed: {done.stdout}"
        for command, wanted in MADE.items():
            done = run("mc", "--config-dir", f"{folder}/tmp/mc", "--json", *command.split())
            if done.returncode or wanted not in done.stdout:
                yield f"mc {command}: no {wanted} in {done.stdout}"

        users = ("mc", "--config-dir", f"{folder}/tmp/mc", "--json", "admin", "user")
        revoked = yaml.safe_load(JOB)["users"][0]["accessKey"]
        run(*users, "disable", "myminio", revoked)
        run("/bin/sh", f"{folder}/config/run.sh")
        if "disabled" not in run(*users, "info", "myminio", revoked).stdout:
            yield "an upgrade has enabled a disabled user"


def make_pod_files(folder, config):
    """Makes the pod's /config, /tmp and mc below `folder`."""
    folder.chmod(0o755)
    for name, mode in {"config": 0o755, "bin": 0o755, "tmp": 0o777}.items():
        (folder / name).mkdir()
        (folder / name).chmod(mode)
    for name, text in config.items():
        (folder / "config" / name).write_text(text.replace("/tmp/", f"{folder}/tmp/").replace("/config/", f"{folder}/config/"))

    # A copy, because the other user may not reach the checkout.
    shutil.copy(os.environ["SHERD_BIN"], folder / "sherd")
    (folder / "bin/mc").symlink_to(folder / "sherd")


def value_of(variable, objects):
    if "value" in variable:
        return variable["value"]
    source = variable["valueFrom"]["secretKeyRef"]
    secret = objects["Secret", source["name"]]
    if "stringData" in secret:
        return secret["stringData"][source["key"]]
    return base64.b64decode(secret["data"][source["key"]]).decode()


def placement(chart):
    """The pods prefer different machines, unless the values say otherwise. Root is not given runAsNonRoot."""
    def pod(values):
        return render(chart, values)["StatefulSet", "release-minio"]["spec"]["template"]

    spread = pod("{affinity: {nodeAffinity: {}}}")
    affinity = spread["spec"]["affinity"]
    term = affinity["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"][0]["podAffinityTerm"]
    if term != {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": spread["metadata"]["labels"]}}:
        yield f"the pods avoid {term}"
    if "nodeAffinity" not in affinity:
        yield "the nodeAffinity of the values is lost"
    if pod("{affinity: {podAntiAffinity: {}}}")["spec"]["affinity"] != {"podAntiAffinity": {}}:
        yield "the values cannot replace the podAntiAffinity"

    for values in ("{securityContext: {runAsUser: 0}}", "{securityContext: {enabled: false}}", "{containerSecurityContext: {runAsUser: 0}}"):
        if "runAsNonRoot" in pod(values)["spec"]["containers"][0]["securityContext"]:
            yield f"{values}: the pod would never start"


def rolling_and_tls(chart):
    """Checks the settings that kubelet.sh exercises with running pods."""
    values = "{replicas: 4, minioAPIPort: 9443, tls: {enabled: true, certSecret: x}, trustedCertsSecret: y}"
    pod = render(chart, values)["StatefulSet", "release-minio"]["spec"]["template"]["spec"]
    container = pod["containers"][0]
    variables = {one["name"]: one.get("value") for one in container["env"]}

    if "preStop" not in container.get("lifecycle", {}):
        yield "a pod closes its port before the proxies have dropped the pod"

    for flag, name in {"--address": "SHERD_ADDRESS", "--certs-dir": "SHERD_CERTS_DIR"}.items():
        if f"{flag}={variables.get(name)}" not in container["args"]:
            yield f"commands in the pod do not know the server's {flag}"

    folders = variables.get("SSL_CERT_DIR", "").split(":")
    mounts = [one["name"] for one in container["volumeMounts"] if one["mountPath"] in folders]
    trusted = [one["secret"] for one in pod["volumes"] if one["name"] in mounts]
    if trusted != [{"secretName": "x", "optional": True, "items": [{"key": "ca.crt", "path": "ca.crt"}]}]:
        yield f"the pods trust {trusted} instead of the secret's ca.crt"


def main(chart, other=None):
    passed = failed = skipped = 0

    def check(sentence, found):
        nonlocal passed, failed
        found = list(found)
        passed, failed = passed + (not found), failed + bool(found)
        print("\n     ".join([("FAIL " if found else "ok   ") + sentence, *found]))

    for name, values in VALUES.items():
        check(f"{name}: Kubernetes takes each object", objections(chart, values))
        if other:
            check(f"{name}: it goes on with what MinIO's chart made", differences(chart, other, values))
    check("pools are added and removed by values", pool_steps(chart))
    check("one pod that becomes four: Kubernetes takes each object", objections(chart, RESIZE))
    check("the store is resized by values", resize_steps(chart))
    check("T27, T28: secrets are in Secrets only, and nothing is open by default", weaknesses(chart))
    check("pods are spread over machines, and may run as root if the values say so", placement(chart))
    check("pods stop with a delay, trust their issuer, and tell commands their port", rolling_and_tls(chart))
    check("the job makes what the values name, also when it runs again", job_runs(chart))
    if not other:
        skipped = 1
        print("skip the comparison with MinIO's chart: MINIO_CHART names none")
    print(f"{passed} passed, {failed} failed, {skipped} skipped")
    return failed > 0


sys.exit(main(*sys.argv[1:]))
