"""The fields that the stand-in understands. It refuses all others, so that none is overlooked.

A dict lists the fields of an object, or of each object of a list. A tuple lists allowed values.
"""

# Any value has its effect.
ANY = "any"
# Any value is accepted and has no effect here: there is one node, no API server and no registry,
# and nothing limits resources, system calls or traffic.
IGNORED = "ignored"


def named(names, meaning=ANY):
    return dict.fromkeys(names.split(), meaning)


METADATA = named("name namespace labels annotations")
PROBE = {
    "httpGet": {**named("path port"), "scheme": ("HTTP",)},
    "tcpSocket": named("port"),
    **named("initialDelaySeconds periodSeconds timeoutSeconds successThreshold failureThreshold"),
}
USER = {**named("runAsUser runAsGroup runAsNonRoot"), "seccompProfile": IGNORED}
KEY = named("name key optional")
SOURCE = {**named("name optional"), "items": named("key path mode")}
CONTAINER = {
    **named("name image command args workingDir"),
    **named("imagePullPolicy resources terminationMessagePolicy", IGNORED),
    **named("startupProbe livenessProbe readinessProbe", PROBE),
    "ports": {**named("name containerPort"), "protocol": ("TCP",)},
    "env": {
        **named("name value"),
        "valueFrom": {
            "fieldRef": {"fieldPath": ANY, "apiVersion": ("v1",)},
            **named("secretKeyRef configMapKeyRef", KEY),
        },
    },
    "envFrom": named("secretRef configMapRef", named("name optional")),
    "volumeMounts": named("name mountPath readOnly subPath"),
    "securityContext": {
        **USER,
        "readOnlyRootFilesystem": (True,),
        "allowPrivilegeEscalation": (False,),
        "privileged": (False,),
        "capabilities": {"drop": ("ALL",)},
    },
}
POD = {
    **named("terminationGracePeriodSeconds enableServiceLinks"),
    **named("affinity nodeSelector tolerations topologySpreadConstraints", IGNORED),
    **named("imagePullSecrets priorityClassName serviceAccountName", IGNORED),
    "automountServiceAccountToken": (False,),
    "securityContext": {**USER, **named("fsGroup fsGroupChangePolicy supplementalGroups")},
    "containers": CONTAINER,
    "volumes": {
        "name": ANY,
        "emptyDir": named("medium sizeLimit", IGNORED),
        "configMap": {**SOURCE, "defaultMode": ANY},
        "secret": {**SOURCE, **named("secretName defaultMode")},
        "projected": {"defaultMode": ANY, "sources": named("configMap secret", SOURCE)},
    },
}
STATEFUL_SET = {
    **named("replicas serviceName selector"),
    "revisionHistoryLimit": IGNORED,
    # Without it, an update goes on sooner, which is the harder case.
    "minReadySeconds": IGNORED,
    "podManagementPolicy": ("Parallel",),
    "updateStrategy": {"type": ("RollingUpdate",), "rollingUpdate": {"partition": (0,)}},
    "persistentVolumeClaimRetentionPolicy": {"whenDeleted": IGNORED, "whenScaled": ANY},
    "template": {"metadata": METADATA, "spec": POD},
    "volumeClaimTemplates": {"metadata": METADATA, **named("apiVersion kind spec", IGNORED)},
}
SERVICE = {
    **named("selector publishNotReadyAddresses"),
    "type": ("ClusterIP",),
    "clusterIP": ("None",),
    "ports": {**named("name port targetPort"), "protocol": ("TCP",), "appProtocol": IGNORED},
}
OBJECT = {**named("apiVersion kind"), "metadata": METADATA}
KINDS = {
    "StatefulSet": {**OBJECT, "spec": STATEFUL_SET},
    "Service": {**OBJECT, "spec": SERVICE},
    "ConfigMap": {**OBJECT, **named("data binaryData immutable")},
    "Secret": {**OBJECT, **named("data stringData type immutable")},
    **named("NetworkPolicy PodDisruptionBudget ServiceAccount ServiceMonitor", IGNORED),
}


def unknown(value, known, path):
    """Yields the path of each field and value that is not known."""
    if known in (ANY, IGNORED) or value is None:
        return
    if isinstance(value, list):
        for at, item in enumerate(value):
            yield from unknown(item, known, f"{path}[{at}]")
    elif isinstance(known, dict) and isinstance(value, dict):
        for name, inner in value.items():
            yield from unknown(inner, known.get(name, ()), f"{path}.{name}")
    elif not isinstance(known, tuple) or value not in known:
        yield f"{path} = {value!r}"


def check(objects):
    found = []
    for one in objects:
        path = f"{one['kind']}/{one['metadata']['name']}"
        found += unknown(one, KINDS[one["kind"]], path) if one["kind"] in KINDS else [path]
        if one["kind"] == "StatefulSet":
            if len(one["spec"]["template"]["spec"]["containers"]) != 1:
                found.append(f"{path} with several containers")
            if "podManagementPolicy" not in one["spec"]:
                found.append(f"{path} with the default podManagementPolicy")
    if found:
        raise NotImplementedError("\n  ".join(["the stand-in does not understand:", *found]))
