"""Renders the gateway's OpenAPI document as Markdown. It supports only what that document uses."""

from collections.abc import Iterator
from html import escape
from typing import Any

Json = Any


def type_of(schema: Json) -> str:
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}](#{name})"
    if choices := schema.get("oneOf") or schema.get("anyOf"):
        return " or ".join(map(type_of, choices))
    if "enum" in schema:
        return " or ".join(f"`{value}`" for value in schema["enum"])
    if "items" in schema:
        return "array of " + type_of(schema["items"])
    if "additionalProperties" in schema:
        return "map of " + type_of(schema["additionalProperties"])
    return str(schema.get("format") or schema.get("type") or "any JSON value")


def body_of(message: Json) -> str:
    return "; ".join(
        f"{type_of(body.get('x-event-data', body['schema']))} as `{media}`"
        for media, body in message.get("content", {}).items()
    )


def render(document: Json) -> Iterator[str]:
    """Yield the lines of the page."""
    headers: dict[str, dict[str, Json]] = {"Request": {}, "Response": {}}
    yield f"# HTTP routes\n\n{document['info']['description']}\n\n## Routes"
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            title = f"{method.upper()} {path}"
            yield f"\n### `{title}` {{#{operation['operationId']}}}\n"
            yield escape(operation["summary"][0].upper() + operation["summary"][1:]) + ".\n"
            if operation["parameters"]:
                yield "| Parameter | In | Type | Description |\n|---|---|---|---|"
            for p in operation["parameters"]:
                about = escape(p["description"]).replace("|", r"\|") + " (required)" * p["required"]
                yield f"| `{p['name']}` | {p['in']} | {type_of(p['schema'])} | {about} |"
                if p["in"] == "header":
                    headers["Request"][p["name"]] = p
            yield ""
            if request := operation.get("requestBody"):
                yield f"- **Request:** {escape(request['description'])}. {body_of(request)}"
            for status, response in operation["responses"].items():
                headers["Response"] |= response.get("headers", {})
                label = "Error" if status == "default" else status
                yield f"- **{label}:** {escape(response['description'])}. {body_of(response)}"
    for direction, by_name in headers.items():
        yield f"\n## {direction} headers\n\n| Header | Description |\n|---|---|"
        for name, header in by_name.items():
            yield f"| `{name}` | {escape(header['description'])} |"
    yield "\n## Schemas"
    for name, schema in document["components"]["schemas"].items():
        yield f"\n### {name} {{#{name}}}\n\n| Field | Type | Description |\n|---|---|---|"
        for field, value in schema["properties"].items():
            about = escape(value["description"], quote=False) + " (required)" * (field in schema["required"])
            yield f"| `{field}` | {type_of(value)} | {about} |"
