"""Write the settings and the unit of a host that has no member, and start etcd without waiting for it."""

import os

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.etcdinit import files, host, package, plan

PACKAGED_UNIT = "/usr/share/etcdinit/examples/exec/etcd.service"
UNIT = "/etc/systemd/system/etcd.service"


def start(planned: plan.Plan, package_file: str) -> None:
    if not package.is_installed(package_file):
        package.install(package_file)
    changes = files.Transaction()
    for path, access in planned.access.items():
        changes.set_access(path, access)
    for path, text in planned.writes.items():
        changes.write(path, text)
    if not planned.etcd.exists and not os.path.exists(UNIT):
        changes.write(UNIT, host.read(PACKAGED_UNIT))
    changes.commit()
    host.run("systemctl", "daemon-reload")
    host.run("systemctl", "enable", "etcd")
    host.attempt("systemctl", "reset-failed", "etcd")
    host.run("systemctl", "restart", "--no-block", "etcd")  # A start that still waits may have older settings.


def main() -> None:
    module = AnsibleModule({"request": {"required": True, "no_log": True}, "package": {"required": True}})
    try:
        planned = plan.make(plan.parse(module.params["request"]))
        if not planned.etcd.running:  # An earlier start may have succeeded since the checks.
            start(planned, module.params["package"])
    except host.Failure as failure:
        module.fail_json(msg=str(failure))
    module.exit_json(changed=not planned.etcd.running)


if __name__ == "__main__":
    main()
