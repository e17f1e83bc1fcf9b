"""Where servers listen, and how they are found, when a name has several addresses. Names come from
an /etc/hosts that only the processes of the test see."""

import socket

import pytest

from cluster import APPENDFS, PATIENCE, STAGE, environment
from ports import free_port
from promises.stored_cluster import private_network
from tools import daemon, run, wait_until


def with_hosts(hosts, *command):
    """The command, where /etc/hosts is this file."""
    script = 'mount --bind "$1" /etc/hosts && shift && exec "$@"'
    return ["unshare", "--mount", "sh", "-c", script, "sh", str(hosts), *map(str, command)]


def test_server_on_a_name_listens_at_all_its_addresses(tmp_path):
    hosts = tmp_path / "hosts"
    hosts.write_text("::1 here\n127.0.0.1 here\n", encoding="utf-8")
    port = free_port()
    master = with_hosts(
        hosts, STAGE / "sbin" / "appendfs-master", "--data-dir", tmp_path / "master",
        "--listen", f"here:{port}", "--closed=false",
    )
    with daemon(*master, env=environment()):
        for address in "127.0.0.1", "::1":
            for served in port, port + 1:  # the next one is for HTTP
                wait_until(
                    lambda a=address, p=served: socket.create_connection((a, p), 5).close() or True
                )
        status = with_hosts(
            hosts, APPENDFS, "admin", "status", "--master", f"here:{port}", "--json"
        )
        assert '"cluster' in run(*status, check=False, env=environment()).stdout


@pytest.mark.parametrize("name, asked", [("m1.test.", "m1.test"), ("m1.test", "m1.test.corp.test")])
def test_final_dot_turns_the_search_domains_off(tmp_path, name, asked):
    (tmp_path / "resolv.conf").write_text(
        "nameserver 127.0.0.1\nsearch corp.test\noptions ndots:5\n", encoding="utf-8")
    script = 'mount --bind "$1" /etc/resolv.conf && shift && exec "$@"'
    with private_network(), socket.socket(type=socket.SOCK_DGRAM) as name_server:
        name_server.bind(("127.0.0.1", 53))
        name_server.settimeout(PATIENCE)
        with daemon("unshare", "--mount", "sh", "-c", script, "sh", tmp_path / "resolv.conf",
                    APPENDFS, "ls", "--master", name, env=environment()):
            question = name_server.recv(512)[12:].partition(b"\0")[0]
    assert question == b"".join(bytes([len(label)]) + label.encode() for label in asked.split("."))


def test_admin_commands_ignore_a_final_dot(make_cluster):
    cluster = make_cluster(mounts=0, masters=3)
    wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
    cluster.cli("admin", "masters", "lead", cluster.leader().replace(":", ".:"))
    cluster.cli("admin", "drain", cluster.process("cs1")["address"].replace(":", ".:"), "--cancel")
