"""Rules about the source code that ruff does not have; `make check` runs this file in the project's root.

A rule takes a `Source` and yields each violation as (line, message). It reads the syntax tree and imports nothing.
"""

import ast
import re
import sys
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

FUNCTION_LINES_MAX = 70
CORE = ("config", "decide", "gossip", "model", "state", "wire")
SUBJECT_LAYERS = ("edge.decide.", "edge.node.", "edge.public.", "edge.state.")

# Names that read a clock, the system or global randomness.
IMPURE = re.compile(
    r"time\.|random\.(?!Random$)|datetime\.(datetime|date)\.(now|today|utcnow)$|os\.|secrets\.|uuid\.uuid"
)
IMPURE_BUILTINS = {"open", "input", "print", "hash", "id"}  # hash() and id() differ between processes
SET_METHODS = {"union", "intersection", "difference", "symmetric_difference"}
ITERATING_BUILTINS = {"list", "tuple", "iter", "enumerate", "zip", "map", "filter", "reversed", "dict"}
MAY_BE_IMPORTED = ("aiohttp.test_utils",)
LEFT_OVER = re.compile(r"\b(TO" + r"DO|FIX" + r"ME|XX" + r"X)\b")


@dataclass(frozen=True)
class Source:
    """One module."""

    path: Path
    text: str

    @cached_property
    def tree(self):
        return ast.parse(self.text, str(self.path))

    @cached_property
    def nodes(self):
        return list(ast.walk(self.tree))

    @cached_property
    def name(self):
        parts = self.path.with_suffix("").parts
        return ".".join(parts[:-1] if parts[-1] == "__init__" else parts)

    @property
    def in_core(self):
        return self.name.startswith("edge.") and self.name.split(".")[1] in CORE


def dotted(node):
    """`a.b.c` for a chain of names; empty for other expressions."""
    if isinstance(node, ast.Name):
        return node.id
    if isinstance(node, ast.Attribute):
        prefix = dotted(node.value)
        return f"{prefix}.{node.attr}" if prefix else ""
    return ""


def long_function(source):
    """Constructors and tables may be longer: splitting them would only hide their parts."""
    for node in source.nodes:
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            lines = node.end_lineno - node.lineno + 1
            if lines > FUNCTION_LINES_MAX and node.name != "__init__" and not _is_table(node):
                yield node.lineno, f"{node.name} has {lines} lines, at most {FUNCTION_LINES_MAX}"


def _is_table(function):
    """Whether a function only returns a list, a tuple or a dictionary."""
    statements = function.body[1:] if ast.get_docstring(function) else function.body
    match statements:
        case [ast.Return(value=ast.List() | ast.Tuple() | ast.Dict())]:
            return True
    return False


def _bindings(tree):
    """The full name of each imported name: `from time import monotonic as now` gives now → time.monotonic."""
    bound = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            for alias in node.names:
                package = alias.name.partition(".")[0]
                bound[alias.asname or package] = alias.name if alias.asname else package
        elif isinstance(node, ast.ImportFrom) and node.module:
            bound |= {alias.asname or alias.name: f"{node.module}.{alias.name}" for alias in node.names}
    return bound


def impure_core(source):
    """The core may not read clocks, global randomness or files. import-linter forbids IO modules."""
    if not source.in_core:
        return
    bound = _bindings(source.tree)
    for node in source.nodes:
        if isinstance(node, ast.Attribute | ast.Name) and isinstance(node.ctx, ast.Load):
            first, _, rest = dotted(node).partition(".")
            if first not in bound:
                continue
            full_name = f"{bound[first]}.{rest}" if rest else bound[first]
            if IMPURE.match(full_name):
                yield node.lineno, f"{full_name} in the core: pass time and randomness in"
        if isinstance(node, ast.Call) and dotted(node.func) in IMPURE_BUILTINS - bound.keys():
            yield node.lineno, f"{dotted(node.func)}() in the core"


def own_http_client(source):
    """aiohttp's clients keep cookies by default, and would send those of one viewer for all."""
    if not source.name.startswith(("edge.", "loadtest.")) or source.name == "edge.http_client":
        return
    for node in source.nodes:
        if isinstance(node, ast.Call) and dotted(node.func).endswith(("ClientSession", "aiohttp.request")):
            yield node.lineno, f"{dotted(node.func)}(): use edge.http_client.create_client"


def _is_set_type(annotation):
    kind = annotation.value if isinstance(annotation, ast.Subscript) else annotation
    return isinstance(kind, ast.Name) and kind.id in {"set", "frozenset"}


class _SetIterations(ast.NodeVisitor):
    """Finds iterations over expressions that are certainly sets, and over names that a function binds to such."""

    def __init__(self):
        self.violations = []
        self._sets = set()

    def _bound_sets(self, scope):
        names = set()
        for node in ast.walk(scope):
            if isinstance(node, ast.AnnAssign) and _is_set_type(node.annotation):
                names.add(dotted(node.target))
            elif isinstance(node, ast.arg) and _is_set_type(node.annotation):
                names.add(node.arg)
            elif isinstance(node, ast.Assign) and self.is_set(node.value):
                names |= {dotted(target) for target in node.targets}
        return names - {""}

    def is_set(self, node):
        match node:
            case ast.Set() | ast.SetComp():
                return True
            case ast.Call(func=ast.Name(id="set" | "frozenset")):
                return True
            case ast.Call(func=ast.Attribute(value=value, attr=attr)) if attr in SET_METHODS:
                return self.is_set(value)
            case ast.BinOp(left=left, op=ast.BitOr() | ast.BitAnd() | ast.BitXor() | ast.Sub(), right=right):
                return any(self.is_set(side) or _is_keys(side) for side in (left, right))
            case ast.IfExp(body=body, orelse=orelse):
                return self.is_set(body) or self.is_set(orelse)
        return dotted(node) in self._sets

    def _visit_scope(self, node):
        outer = self._sets
        self._sets = outer | self._bound_sets(node)
        self.generic_visit(node)
        self._sets = outer

    def _check(self, over):
        if self.is_set(over):
            self.violations.append(
                (over.lineno, f"iterates over a set: {ast.unparse(over)}; sort it or use a dict")
            )

    def visit_ClassDef(self, node):
        outer = self._sets
        self._sets = outer | {name for name in self._bound_sets(node) if name.startswith("self.")}
        self._sets |= {f"self.{name}" for name in _set_fields(node)}
        self.generic_visit(node)
        self._sets = outer

    def visit_FunctionDef(self, node):
        self._visit_scope(node)

    def visit_AsyncFunctionDef(self, node):
        self._visit_scope(node)

    def visit_For(self, node):
        self._check(node.iter)
        self.generic_visit(node)

    def visit_comprehension(self, node):
        self._check(node.iter)
        self.generic_visit(node)

    def visit_Call(self, node):
        name = dotted(node.func)
        joins = isinstance(node.func, ast.Attribute) and node.func.attr in {"join", "extend"}
        if name in ITERATING_BUILTINS or joins or name == "dict.fromkeys":
            for argument in node.args:
                self._check(argument)
        self.generic_visit(node)

    def visit_Starred(self, node):
        self._check(node.value)
        self.generic_visit(node)


def _is_keys(node):
    return isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr == "keys"


def _set_fields(node):
    for statement in node.body:
        if isinstance(statement, ast.AnnAssign) and _is_set_type(statement.annotation):
            yield dotted(statement.target)


def iterates_over_set(source):
    """The order of a set differs between processes, so decisions and datagrams of the core must not depend on it."""
    if source.in_core:
        sets = _SetIterations()
        sets.visit(source.tree)
        yield from sorted(set(sets.violations))


def left_over(source):
    for number, line in enumerate(source.text.splitlines(), 1):
        if mark := LEFT_OVER.search(line):
            yield number, f"{mark[0]}: finish it or remove the comment"


def imports_test_file(source):
    """What several test files need stands in a helper module beside them."""
    for node in source.nodes:
        if isinstance(node, ast.Import | ast.ImportFrom):
            for name in _imports(node):
                if re.search(r"(^|\.)test_", name) and not name.startswith(MAY_BE_IMPORTED):
                    yield node.lineno, f"{name} is part of a test file: move it to a helper module"


def dead_modules(sources):
    """Modules that no other module imports and that are no programs."""
    names = {source.name for source in sources}
    imported = set()
    for source in sources:
        for name in _imports(source.tree):
            candidates = {name, name.rpartition(".")[0]} & names
            imported |= candidates - {source.name}
    packages = {name.rpartition(".")[0] for name in imported}
    for source in sources:
        is_program = source.path.name == "__main__.py" or 'if __name__ == "__main__":' in source.text
        if not is_program and source.name not in imported | packages:
            yield source


def names_used_twice(sources):
    """Public classes of the subjects' layers that have the name of an earlier one, with that one's module."""
    modules = {}
    for source in sources:
        if source.name.startswith(SUBJECT_LAYERS):
            for node in source.tree.body:
                if isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
                    first = modules.setdefault(node.name, source.name)
                    if first != source.name:
                        yield source, node, first


def _imports(tree):
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield from (f"{node.module}.{alias.name}" for alias in node.names)
        elif isinstance(node, ast.Constant) and re.fullmatch(r"edge[\w.]+:\w+", str(node.value)):
            yield node.value.replace(":", ".")  # for `pkgutil.resolve_name`


RULES = (long_function, own_http_client, impure_core, iterates_over_set, left_over, imports_test_file)


def read_sources(root, *folders):
    """The Python files below `folders`, with paths from `root`."""
    for path in sorted(path for folder in folders for path in (root / folder).rglob("*.py")):
        yield Source(path.relative_to(root), path.read_text("utf-8"))


def violations(root):
    """A line of text for each violation in a project."""
    for source in read_sources(root, "edge", "loadtest", "tests"):
        for rule in RULES:
            for line, message in rule(source):
                yield f"{source.path}:{line}: {message}"
    product = list(read_sources(root, "edge"))
    for source, node, first in names_used_twice(product):
        yield f"{source.path}:{node.lineno}: {first} has a class {node.name} already"
    for source in dead_modules(product):
        yield f"{source.path}:1: no other module imports this one"


if __name__ == "__main__":
    sys.exit("\n".join(violations(Path())) or None)
