"""Wait until a new member runs and all members are healthy voters, and return what is still missing at the timeout.

The module fails as soon as the start has failed in a way that a retry does not fix. It then disables the unit.
Otherwise a start that was refused beside snapshots could succeed after a reboot, before their volume is mounted.
"""

import time

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.etcdinit import cluster, host, service


def problem(size: int) -> str:
    etcd = service.show()
    if etcd.has_failed():
        host.run("systemctl", "disable", "etcd")
        raise host.Failure(f"etcd has not started. {etcd.start_error()}")
    if not etcd.running:
        return etcd.unit.get("StatusText") or "etcd is starting."
    return cluster.Client("etcd", size, etcd.variables()).problem()


def main() -> None:
    module = AnsibleModule({"size": {"required": True, "type": "int"}, "timeout": {"required": True, "type": "int"}})
    deadline = time.monotonic() + module.params["timeout"]
    try:
        while True:
            waiting_for = problem(module.params["size"])
            if not waiting_for or time.monotonic() > deadline:
                module.exit_json(changed=False, waiting_for=waiting_for)
            time.sleep(1)
    except host.Failure as failure:
        module.fail_json(msg=str(failure))


if __name__ == "__main__":
    main()
