from edge.nginx import addresses
from edge.nginx.addresses import KEPT_S, AllowedAddresses
from edge.nginx.shared_folder import SharedFolder


def names(folder):
    return sorted(one.name for one in folder.glob("allowed/worker-0/*"))


def test_files_end_with_their_time_their_rules_and_their_process(tmp_path):
    allowed = AllowedAddresses(SharedFolder(tmp_path), 0, 1)
    for name, rules, now in (("a", "old", 0), ("b", "new", 1), ("c", "new", 2), ("../d", "new", 2)):
        allowed.add(name, rules, now)
    allowed.remove_outdated("new", KEPT_S)
    assert names(tmp_path) == ["b", "c"]
    allowed.remove_outdated("new", KEPT_S + 1)
    assert names(tmp_path) == ["c"]
    AllowedAddresses(SharedFolder(tmp_path), 0, 1).remove_outdated("new", 3)
    assert [one.name for one in tmp_path.rglob("*")] == ["allowed", "worker-0"]


def test_number_of_files_has_a_bound(tmp_path, monkeypatch):
    monkeypatch.setattr(addresses, "FILES_MIN", 1)
    allowed = AllowedAddresses(SharedFolder(tmp_path), 0, 1)
    for name in "abc":
        allowed.add(name, "rules", 0)
    assert names(tmp_path) == ["a", "b"]
