"""Return this host's etcd.yaml, which only the controller can parse, and whether etcd is running."""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.etcdinit import host, service


def main() -> None:
    module = AnsibleModule({}, supports_check_mode=True)
    module.exit_json(changed=False, text=host.read(host.CONFIG_FILE), running=service.show().running)


if __name__ == "__main__":
    main()
