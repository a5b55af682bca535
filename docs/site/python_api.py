"""Griffe extensions for the Python reference."""

import re

import griffe


class WrappedMethods(griffe.Extension):  # type: ignore[misc]
    """The blocking client defines methods as in get = _simple(aio.Client.get).

    They would appear as attributes without a signature or a description.
    """

    def on_package(self, *, pkg: griffe.Module, **_: object) -> None:
        for wrapper in pkg["_blocking"].classes.values():
            for name, member in [] if wrapper.is_alias else wrapper.attributes.items():
                if call := re.fullmatch(r"_\w+\((aio\.[\w.]+)\)", str(member.value)):
                    inner = pkg[call[1]]
                    method = griffe.Function(name, parameters=inner.parameters, returns=inner.returns)
                    method.docstring, method.lineno = inner.docstring, member.lineno
                    wrapper.set_member(name, method)


class InternalConstructors(griffe.Extension):  # type: ignore[misc]
    """Programs construct only a Client, and get holds, watches and the like from its methods."""

    def on_class_members(self, *, cls: griffe.Class, **_: object) -> None:
        if cls.name != "Client" and "__init__" in cls.members:
            cls.del_member("__init__")


class TypeAliases(griffe.Extension):  # type: ignore[misc]
    """The reference omits the values of attributes, but the value of State is its definition."""

    def on_attribute_instance(self, *, attr: griffe.Attribute, **_: object) -> None:
        if str(attr.value).startswith("Literal["):
            attr.annotation = attr.value
