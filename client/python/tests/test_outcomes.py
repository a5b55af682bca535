"""The table of cases that the TypeScript client also passes."""

import json

from conftest import SHARED

from coxswain._outcomes import after_block, after_failure, after_response

CASES = json.loads((SHARED / "outcomes.json").read_text())


def test_failures() -> None:
    for case in CASES["failures"]:
        verdict = after_failure(case["cause"], case["sent"], case["wasUncertain"])
        assert verdict == (case["action"], case["uncertain"]), case


def test_responses() -> None:
    for case in CASES["responses"]:
        history = case["wasUncertain"], case.get("reached", False)
        verdict = after_response(case["status"], case["code"], case.get("outcome"), *history)
        assert verdict == (case["action"], case["uncertain"]), case


def test_blocks() -> None:
    for case in CASES["blocks"]:
        assert after_block(case["lost"], case["unsettled"], case["raisedUnknown"]) == case["ending"], case
