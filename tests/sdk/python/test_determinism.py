"""A replay in a new process continues exactly like the code that it replaces."""

import json
import math
import os
import subprocess
import sys

import random_workflows


def test_generated_workflows_make_the_same_calls_with_a_new_process_at_every_operation():
    runs = [([{"at": 0, "start": True, "value": str(seed)}], []) for seed in range(60)]
    expected = [random_workflows.play(*run, math.inf) for run in runs]
    assert all("status='completed'" in outcome for *_, outcome in expected)
    for hash_seed in range(1, max(len(journal) for journal, *_ in expected)):
        variables = {"PYTHONHASHSEED": str(hash_seed), "PYTHONPATH": os.pathsep.join(sys.path)}
        command, text = [sys.executable, random_workflows.__file__], json.dumps(runs).encode()
        played = json.loads(
            subprocess.check_output(command, input=text, env=os.environ | variables)
        )
        runs = [stored for *stored, _ in played]
    assert played == expected
