"""Give a running member its new package and files, and restart it if necessary. After a failure, roll it back.

The whole turn is one module, so that it reaches its end on the host even after Ctrl-C or a lost connection.
"""

from typing import Dict, List

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.etcdinit import detach, host, plan, turn


def describe(planned: plan.Plan) -> List[Dict[str, str]]:
    """Return the changes for --diff. It shows only the names in etcdinit.env, whose values may be secrets."""
    changes = []
    for path, text in planned.writes.items():
        if path == host.ENV_FILE:
            old = host.assignments(host.read(path))
            names = [name for name, value in host.assignments(planned.env_file).items() if old.get(name) != value]
            changes.append({"prepared": f"{path}: set {', '.join(names)}"})
        else:
            before, after = host.read(path), text or ""
            changes.append({"before_header": path, "before": before, "after_header": path, "after": after})
    for path, access in planned.access.items():
        changes.append({"prepared": f"{path}: root:etcd, mode {access.mode:04o}"})
    return changes


def main() -> None:
    module = AnsibleModule(
        {"request": {"required": True, "no_log": True}, "package": {"required": True}},
        supports_check_mode=True,
    )
    request = plan.parse(module.params["request"])

    def update() -> None:
        with turn.lock():
            turn.take(plan.make(request), module.params["package"])

    try:
        diff = describe(plan.make(request)) if module._diff else []
        if not module.check_mode:
            detach.call(update)
    except host.Failure as failure:
        module.fail_json(msg=str(failure))
    module.exit_json(changed=True, diff=diff)


if __name__ == "__main__":
    main()
