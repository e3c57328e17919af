"""Checks the Helm chart on a real API server, and the Compose file. `make test-deploy` runs it.

No controller runs, so the tests create the pods and claims of a StatefulSet themselves.
"""

import base64
import itertools
import json
import os
import re
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy/helm/quorate"
VERSION = re.search(r'^version = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.M)[1]
# Only xtask/api-server.sh sets this variable, so no test can reach another cluster.
KUBECONFIG = os.environ["QUORATE_TEST_KUBECONFIG"]
NUMBERS = itertools.count()
# Time limit for one command.
COMMAND_SECONDS = 300

OWN_SECRETS = {
    "rootPassword": {"existingSecret": "root", "key": "word"},
    "clusterSecret": {"existingSecret": "shared"},
    "tls": {"caSecret": "authority"},
    "storageKeys": {"existingSecret": "storage"},
    "engineKeys": {"existingSecret": "engines"},
    "webhooks": {"existingSecret": "receivers"},
}
INGRESS = {
    "trustedProxies": ["10.8.0.0/24", "fd00::/64"],
    "publicCatalogUrl": "https://lake.test:8443/catalog/",
    "publicConsoleUrl": "https://lake.test:8443",
    "ingress": {"enabled": True, "className": "a", "annotations": {"b": "c"}, "tlsSecret": "d"},
}
OWN_MODULE = {"module": {"existingConfigMap": "seats", "key": "seats.wasm"}}
EVERYTHING = INGRESS | {
    "image": {"digest": "sha256:" + "0" * 64, "pullSecrets": ["registry"]},
    "replicas": 7,
    "initialMembers": 5,
    "joinAs": "observer",
    "httpHosts": ["catalog.test"],
    "storageKeys": {"values": {"AWS_ENDPOINT_URL": "http://127.0.0.1:1", "AWS_ALLOW_HTTP": True}},
    "engineKeys": {"text": "[read s3://bucket]\ns3.access-key-id = a\n"},
    "receivers": {"text": "# No receivers yet.\n"},
    "tls": {"existingSecret": "certificate", "clientCASecret": "clients"},
    "backups": {"location": "file:///backups"},
    "config": {"client_mem_limit": 2147483648, "sys_log_to_console": False},
    "persistence": {"storageClass": "fast"},
    "service": {"type": "LoadBalancer", "loadBalancerSourceRanges": ["10.1.0.0/16"]},
    "networkPolicy": {"clients": [{"podSelector": {}}]},
    "metrics": {
        "serviceMonitor": {"enabled": True, "tokenSecret": "token", "labels": {"release": "a"}},
        "prometheusRule": {"enabled": True, "labels": {"release": "a"}},
    },
    "serviceAccount": {"annotations": {"role": "a"}},
    "spreadOverNodes": "required",
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "catalog", "operator": "Exists"}],
    "podLabels": {"team": "data"},
    "podAnnotations": {"note": "a: b"},
    "podSecurityContext": {"runAsUser": None, "runAsGroup": None, "fsGroup": None},
    "extraEnv": [{"name": "TZ", "value": "UTC"}],
    "extraEnvFrom": [{"secretRef": {"name": "more"}}],
    "extraVolumes": [{"name": "backups", "persistentVolumeClaim": {"claimName": "backups"}}],
    "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}],
}


class Refused(Exception):
    """A command has failed."""


def run(*command, given=None):
    text = json.dumps(given)
    done = subprocess.run(
        command, input=text, capture_output=True, text=True, timeout=COMMAND_SECONDS
    )
    if done.returncode != 0:
        raise Refused(done.stdout + done.stderr)
    return done.stdout


def kubectl(*arguments, given=None):
    return run("kubectl", "--kubeconfig", KUBECONFIG, *arguments, given=given)


def setUpModule():
    """Defines the kinds of the Prometheus Operator, without its checks of their fields."""
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    for kind in ["ServiceMonitor", "PrometheusRule"]:
        group, plural = "monitoring.coreos.com", kind.lower() + "s"
        names = {"kind": kind, "plural": plural}
        definition = {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{plural}.{group}"},
            "spec": {"group": group, "scope": "Namespaced", "names": names, "versions": [version]},
        }
        kubectl("create", "-f-", given=definition)


class Chart(unittest.TestCase):
    """Each test has a namespace of its own, at the Pod Security level `restricted`."""

    def setUp(self):
        self.namespace = f"test-{next(NUMBERS)}"
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.create("Namespace", {"metadata": {"labels": labels}}, self.namespace)

    def helm(self, *arguments, given=None):
        options = ["--kubeconfig", KUBECONFIG, "-n", self.namespace]
        return run("helm", *options, *arguments, given=given)

    def install(self, **values):
        options = ["--install", "--reset-values", "-f-"]
        return self.helm("upgrade", "quorate", CHART, *options, given=values)

    def get(self, kind, name="quorate"):
        return json.loads(kubectl("-n", self.namespace, "get", kind, name, "-ojson"))

    def create(self, kind, template, name):
        metadata = template["metadata"] | {"name": name}
        given = template | {"apiVersion": "v1", "kind": kind, "metadata": metadata}
        kubectl("-n", self.namespace, "create", "-f-", given=given)

    def template(self):
        return self.get("statefulset")["spec"]["template"]

    def pod(self):
        """Returns the first pod as the controller would create it."""
        pod = self.template()
        claim = {"name": "data", "persistentVolumeClaim": {"claimName": "data-quorate-0"}}
        pod["spec"]["volumes"].append(claim)
        return pod

    def conf(self):
        lines = self.get("configmap")["data"]["fe.conf"].splitlines()
        return dict(line.split(" = ", 1) for line in lines)

    def secret(self, name, key):
        return base64.b64decode(self.get("secret", name)["data"][key]).decode()

    def generated(self):
        root = self.secret("quorate-root", "password")
        return root, self.secret("quorate-cluster", "cluster.secret")

    def refuses(self, reason, **values):
        with self.subTest(values), self.assertRaisesRegex(Refused, reason):
            self.install(**values)

    def test_the_chart_passes_the_linter_and_has_the_version_of_the_program(self):
        for values in [{}, OWN_SECRETS, OWN_MODULE, EVERYTHING]:
            self.helm("lint", "--strict", CHART, "-f-", given=values)
        chart = self.helm("show", "chart", CHART).splitlines()
        self.assertLessEqual({f"version: {VERSION}", f"appVersion: {VERSION}"}, set(chart))

    def test_the_restricted_level_admits_the_pods(self):
        for values in [{}, OWN_SECRETS, OWN_MODULE, EVERYTHING, {"repair": True}]:
            self.setUp()
            self.install(**values)
            self.create("Pod", self.pod(), "quorate-0")
            volumes = [one["name"] for one in self.get("pod", "quorate-0")["spec"]["volumes"]]
            self.assertFalse([name for name in volumes if name.startswith("kube-api-access")])
        pod = self.pod()
        del pod["spec"]["containers"][0]["securityContext"]
        with self.assertRaisesRegex(Refused, "violates PodSecurity"):
            self.create("Pod", pod, "quorate-1")

    def test_the_defaults_are_closed_to_strangers(self):
        self.install()
        conf = self.conf()
        self.assertEqual(conf["root_password_file"], "/etc/quorate/secrets/root.password")
        self.assertEqual((conf["public_metrics"], conf["insecure"]), ("false", "false"))
        key = self.secret("quorate-ca", "ca.key")
        self.assertIn("PRIVATE KEY", key)
        self.install(stopDelaySeconds=9)
        self.assertEqual(self.secret("quorate-ca", "ca.key"), key)
        self.assertEqual(self.get("service")["spec"]["type"], "ClusterIP")
        own, others = self.get("networkpolicy")["spec"]["ingress"]
        labels = self.template()["metadata"]["labels"]
        self.assertEqual(own, {"from": [{"podSelector": {"matchLabels": labels}}]})
        self.assertEqual({one["port"] for one in others["ports"]}, {8030, 8181, 9020, 9030})

    def routes(self):
        """Returns the port of the Service for each host and path of the Ingress."""
        found = {}
        for rule in self.get("ingress")["spec"]["rules"]:
            (path,) = rule["http"]["paths"]
            service = path["backend"]["service"]
            ports = self.get("service", service["name"])["spec"]["ports"]
            numbers = {port["name"]: port["port"] for port in ports}
            found[rule["host"] + path["path"]] = numbers[service["port"]["name"]]
        return found

    def test_the_ingress_leads_each_public_address_to_its_port(self):
        self.install(**INGRESS)
        self.assertEqual(self.routes(), {"lake.test/catalog": 8181, "lake.test/": 8030})
        spec, conf = self.get("ingress")["spec"], self.conf()
        self.assertEqual(spec["tls"], [{"hosts": ["lake.test"], "secretName": "d"}])
        self.assertEqual(spec["ingressClassName"], "a")
        self.assertEqual(conf["trusted_proxies"], "10.8.0.0/24;fd00::/64")
        self.assertEqual(conf["public_catalog_url"], INGRESS["publicCatalogUrl"])
        self.assertEqual(conf["public_console_url"], INGRESS["publicConsoleUrl"])
        self.install(**INGRESS | {"publicCatalogUrl": "http://a.test", "publicConsoleUrl": ""})
        self.assertEqual(self.routes(), {"a.test/": 8181})
        self.assertNotIn("tls", self.get("ingress")["spec"])
        self.refuses("set trustedProxies", **INGRESS | {"trustedProxies": []})
        self.refuses("different hosts", **INGRESS | {"publicCatalogUrl": "https://lake.test:8443/"})
        self.refuses("publicConsoleUrl", publicConsoleUrl="lake.test")
        # With --reuse-values, a release of an older chart has none of these values.
        self.install(**dict.fromkeys(INGRESS), receivers=None)
        self.assertRaisesRegex(Refused, "NotFound", self.get, "ingress")

    def first_module(self) -> str | None:
        """Returns the path with which the pods would found the cluster."""
        (container,) = self.template()["spec"]["containers"]
        return {one["name"]: one.get("value") for one in container["env"]}.get("QUORATE_MODULE")

    def test_the_pods_get_the_module_of_the_user_and_the_notes_name_no_lake(self) -> None:
        notes = self.install(**OWN_MODULE, publicCatalogUrl="https://app.test/api/")
        self.assertIn(":8181/modules/NAME", notes)
        self.assertIn("https://app.test/api/modules/NAME", notes)
        self.assertNotRegex(notes.lower(), "lake|catalog|iceberg|warehouse")

        spec = self.template()["spec"]
        (source,) = [one["configMap"] for one in spec["volumes"] if one["name"] == "module"]
        (mount,) = [one for one in spec["containers"][0]["volumeMounts"] if one["name"] == "module"]
        (item,) = source["items"]
        self.assertEqual((source["name"], item["key"]), ("seats", "seats.wasm"))
        self.assertEqual(self.first_module(), f"{mount['mountPath']}/{item['path']}")

        self.install(module={"path": "/opt/seats.wasm"})
        self.assertEqual(self.first_module(), "/opt/seats.wasm")
        self.refuses("set either", module={"existingConfigMap": "a", "path": "/b"})
        self.refuses("path", module={"path": "seats.wasm"})

        # With --reuse-values, a release of an older chart lacks the value.
        self.assertIn("Create a catalog", self.install(module=None))
        self.assertIsNone(self.first_module())

    def test_generated_secrets_outlive_upgrades_and_the_release(self):
        self.install()
        first = self.generated()
        self.assertEqual([len(secret) for secret in set(first)], [40, 40])
        self.install(stopDelaySeconds=9)
        self.assertEqual(self.generated(), first)
        self.helm("uninstall", "quorate")
        self.install()
        self.assertEqual(self.generated(), first)

    def test_a_second_rendering_cannot_replace_generated_secrets(self):
        def apply():
            command = ["kubectl", "--kubeconfig", KUBECONFIG, "apply", "-f-"]
            text = self.helm("template", "quorate", CHART)
            return subprocess.run(command, input=text, capture_output=True, text=True).stderr

        self.assertEqual(apply(), "")
        first = self.generated()
        self.assertIn("immutable", apply())
        self.assertEqual(self.generated(), first)

    def test_with_own_secrets_each_rendering_is_equal(self):
        first, second = (
            self.helm("template", "quorate", CHART, "-f-", given=OWN_SECRETS) for _ in range(2)
        )
        self.assertEqual(first, second)
        self.assertNotIn("kind: Secret", first)

    def test_scaling_and_new_keys_restart_no_pod_but_new_configuration_does(self):
        self.install(storageKeys={"values": {"AWS_REGION": "a"}})
        before = self.template(), self.conf()
        for replicas in [5, 3]:
            self.install(replicas=replicas, storageKeys={"values": {"AWS_REGION": "b"}})
            self.assertEqual(self.get("statefulset")["spec"]["replicas"], replicas)
            self.assertEqual((self.template(), self.conf()), before)
        self.install(
            config={"election_profile": "wan"}, storageKeys={"values": {"AWS_REGION": "b"}}
        )
        self.assertNotEqual(self.template(), before[0])

    def test_values_that_endanger_the_majority_are_refused(self):
        self.install(replicas=7)
        self.refuses("initial members always vote", replicas=2)
        self.refuses("at most 7 followers", replicas=8)
        self.refuses("scale to 3 before", replicas=7, joinAs="observer")
        self.refuses("scale to 4 first", replicas=3)
        self.refuses("was founded by", replicas=7, initialMembers=5)
        self.refuses("was founded by", replicas=7, clusterDomain="other.test")
        self.refuses("would begin an empty cluster", replicas=7, fullnameOverride="other")
        claim = self.get("statefulset")["spec"]["volumeClaimTemplates"][0]
        self.create("PersistentVolumeClaim", claim, "data-quorate-0")
        self.helm("uninstall", "quorate")
        self.refuses("was founded by", replicas=1, initialMembers=1)

    def test_slips_are_refused(self):
        self.refuses("replicaCount", replicaCount=5)
        self.refuses("initialMembers", initialMembers=2)
        self.refuses("stopDelaySeconds", stopDelaySeconds=61)
        self.refuses("cannot name pods", fullnameOverride="a" * 53)
        self.refuses("the chart sets this key", config={"root_password_file": ""})
        self.refuses("sys_log_level", config={"sys_log_level": "info\ntls = off"})
        self.refuses("set either", engineKeys={"text": "a", "existingSecret": "b"})
        self.refuses("set either", receivers={"text": "a", "existingSecret": "b"})
        self.refuses("set either", receivers={"text": "a"}, webhooks={"text": "b"})
        self.refuses("set either", tls={"caSecret": "a", "existingSecret": "b"})
        self.refuses("could not read /metrics", metrics={"serviceMonitor": {"enabled": True}})

    def test_values_reach_the_files_and_the_monitoring(self):
        self.install(**EVERYTHING)
        conf = self.conf()
        members = [
            f"quorate-{n}.quorate-peers.{self.namespace}.svc.cluster.local" for n in range(5)
        ]
        self.assertEqual(conf["initial_members"].split(","), members)
        self.assertEqual(conf["client_mem_limit"], "2147483648")
        self.assertEqual(conf["sys_log_to_console"], "false")
        keys = self.secret("quorate-keys", "storage.keys")
        self.assertEqual(keys, "AWS_ALLOW_HTTP=true\nAWS_ENDPOINT_URL=http://127.0.0.1:1\n")
        self.assertEqual(conf["receivers_file"], "/etc/quorate/secrets/receivers.conf")
        self.assertEqual(self.secret("quorate-keys", "receivers.conf"), "# No receivers yet.\n")
        wanted = self.get("servicemonitor")["spec"]["selector"]["matchLabels"].items()
        self.assertLessEqual(
            wanted, self.get("service", "quorate-peers")["metadata"]["labels"].items()
        )
        groups = self.get("prometheusrule")["spec"]["groups"]
        alerts = [rule["alert"] for group in groups for rule in group["rules"] if "alert" in rule]
        self.assertEqual(
            alerts, re.findall(r"- alert: (\w+)", (ROOT / "conf/alerts.yml").read_text())
        )

    def test_the_program_knows_each_key_that_the_chart_and_the_image_set(self):
        self.install(**EVERYTHING)
        image = re.findall(r"^(\w+) =", (ROOT / "deploy/fe.conf").read_text(), re.M)
        table = (ROOT / "host/layers/base/src/config/keys.rs").read_text()
        self.assertEqual([key for key in [*self.conf(), *image] if f'"{key}"' not in table], [])


class Compose(unittest.TestCase):
    def test_the_file_is_valid_and_publishes_on_loopback_only(self):
        file = ROOT / "deploy/compose/compose.yaml"
        services = json.loads(run("docker-compose", "-f", file, "config", "--format=json"))[
            "services"
        ]
        ports = [port for service in services.values() for port in service.get("ports", [])]
        self.assertEqual({port["host_ip"] for port in ports}, {"127.0.0.1"})
        self.assertEqual(services["quorate"]["image"], f"quorate:{VERSION}")

    def test_the_file_for_a_module_mounts_it_and_names_no_lake(self) -> None:
        file = ROOT / "deploy/compose/module.yaml"
        config = ["docker-compose", "-f", file, "config", "--format=json"]
        with self.assertRaisesRegex(Refused, "your component file"):
            run("env", "-u", "QUORATE_MODULE", *config)

        rendered = json.loads(run("env", "QUORATE_MODULE=/a/b.wasm", *config))
        (service,) = rendered["services"].values()
        sources = {volume["target"]: volume["source"] for volume in service["volumes"]}
        self.assertEqual(sources[service["environment"]["QUORATE_MODULE"]], "/a/b.wasm")
        self.assertEqual({port["host_ip"] for port in service["ports"]}, {"127.0.0.1"})
        self.assertEqual(service["image"], f"quorate:{VERSION}")
        self.assertNotRegex(file.read_text().lower(), "lake|catalog|iceberg|warehouse")


if __name__ == "__main__":
    unittest.main(verbosity=2)
