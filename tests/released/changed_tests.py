"""Compares the tests in two versions of a test module."""
import ast

STAGE_MARKS = ("pytest.mark.slow", "pytest.mark.smoke", "pytest.mark.unsanitized")


def definitions(source):
    """Maps each top-level name to the statements that define it."""
    found = {}
    for node in ast.parse(source).body:
        if isinstance(node, ast.FunctionDef):
            node.decorator_list = [item for item in node.decorator_list if ast.unparse(item) not in STAGE_MARKS]
        names = [node.name] if hasattr(node, "name") else [
            name.id for name in ast.walk(node) if isinstance(name, ast.Name) and isinstance(name.ctx, ast.Store)]
        for name in names:
            found.setdefault(name, []).append(node)
    return found


def closure(test, defined):
    """Returns the code of a test, and of all fixtures, functions and constants of its module that it uses."""
    automatic = [name for name, nodes in defined.items() if name == "pytestmark" or "autouse" in ast.dump(nodes[0])]
    code, todo = {}, [test, *automatic]
    while todo:
        name = todo.pop()
        if name in defined and name not in code:
            code[name] = [ast.dump(node) for node in defined[name]]
            todo += [getattr(part, "id", None) or getattr(part, "arg", None)
                     for node in defined[name] for part in ast.walk(node)]
    return code


def changed(source, later_source):
    """Returns the names of the tests that the later version does not have in the same form."""
    ours, theirs = definitions(source), definitions(later_source)
    return [name for name in ours if name.startswith("test_") and closure(name, ours) != closure(name, theirs)]


def redefines(source, later_source):
    """Whether the later version has changed a function, method or constant that both have."""
    def code(nodes):
        return {ast.dump(part) for node in nodes for part in (node.body if isinstance(node, ast.ClassDef) else [node])}

    ours, theirs = definitions(source), definitions(later_source)
    return any(code(ours[name]) - code(theirs[name]) for name in ours.keys() & theirs.keys())


def imports(source):
    nodes = list(ast.walk(ast.parse(source)))
    return ({alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
            | {node.module for node in nodes if isinstance(node, ast.ImportFrom)})
