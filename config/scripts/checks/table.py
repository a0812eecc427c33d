"""What the release check and the soak run. docs/hacking.md describes both."""

import dataclasses
import json
import re

from .checkout import ROOT, git
from .jobs import HOUR_S, Job, Lane, take_turns

CI = Job("ci", Lane.ALONE, "WERROR=ON QUEEN_FAIL_ON_SKIP=1 config/scripts/test --all", ("",))

# -- Inputs ---------------------------------------------------------------------------------------

ACTORS = (
    *("CMakeLists.txt", "CMakePresets.json", "persistence", "raft", "actors", "config"),
    *("!config/site", "!config/packaging", "!config/scripts"),
    *(f"config/scripts/{name}" for name in ("configure", "fail-on-warning", "install-packages")),
)
BROKER = (*ACTORS, "net", "!net/sdk", "!net/ctl")
QUEENCTL = ("net/ctl", "net/sdk/cpp")
SUPPORT = ("tests/CMakeLists.txt", "tests/support", "config/scripts/run-ctest")
PYTEST = (*SUPPORT, "tests/conftest.py", "tests/pytest.ini", "net/sdk/python")
SIMULATOR = (*ACTORS, *SUPPORT, "tests/sim", "!tests/sim/mutations")
FROZEN = ("tests/golden", "tests/compatibility", "docs/openapi.json")
WIRE = (*BROKER, *SUPPORT, *FROZEN, "tests/wire")
PROCESS_TESTS = ("tests/process", "tests/sim/CMakeLists.txt", "tests/sim/checkers")
PROCESS = (*BROKER, *SUPPORT, *PROCESS_TESTS)
# The profile changes only the broker's speed, so the benchmarks that record it are no input.
PROFILE = ("config/scripts/build-optimized",)
OLD_DATA = (*BROKER, *QUEENCTL, *PYTEST, *FROZEN)
TYPESCRIPT = ("net/sdk/typescript", "tests/sdk/typescript", "docs/openapi.json")
WORKFLOWS = (*BROKER, *PYTEST, *TYPESCRIPT, "tests/conformance")
GO = ("net/sdk/go", "tests/sdk/go", "config/scripts/find-go")
DRILL = (*WORKFLOWS, *QUEENCTL, *GO, "docs/examples", "tests/drill", "tests/postgres")
# The packages contain the manual and the SDKs.
PACKAGES = (
    *("", "!.ci", "!config/scripts/checks", "!tests"),
    *(*PYTEST, "tests/packaging", "tests/console/package.json"),
)

# -- Commands -------------------------------------------------------------------------------------

# Tests with real nodes have the highest priority. Builds come next, because jobs wait for them.
NINJA = 'nice ninja -j "$(nproc)" -C'
PYTEST_COMMAND = "/usr/bin/python3 -B -m pytest -q"
UPGRADES = f"{PYTEST_COMMAND} tests/acceptance/upgrade_test.py"
LANGUAGES = "python", "typescript"
ARM64_PACKAGES = "rm -rf build/arm64/artifacts && config/scripts/release build/arm64"
# The full sizes of the process tests, as values of QUEEN_TEST_<name>.
FAULTS = {
    "cluster": {"FAULTS": 150, "CUTS": 100, "MACHINES": 60, "RESTARTS": 100},
    "preemption": {"WAKE_UPS": 1000, "READS": 20000, "FAULTS": 60},
    "bit_flip": {"FLIPS": 60},
    "power_loss": {"POWER_LOSSES": 30},
    "crash": {"KILLS": 50},
    "pipeline": {"PIPELINE": 300},
    "conflict": {"CONFLICTS": 1000},
}


def ctest(build: str, run_name: str, selection: str) -> str:
    """It leaves out fixtures, which would rebuild the SDKs while other jobs use them."""
    return (
        f"QUEEN_CTEST_FOLDER=timed-{run_name} config/scripts/run-ctest build/{build} "
        f"--output-on-failure -FA . {selection}"
    )


def suite(name: str, run_name: str = "") -> str:
    return f"QUEEN_FAIL_ON_SKIP=1 {ctest('test', run_name or name, f'-R ^{name}$')}"


def programs_of(build: str) -> str:
    """The variables with which a test runs the broker and queenctl of this build."""
    paths = {
        "QUEEND": f"{build}/net/queend",
        "QUEENCTL": f"{build}/net/client/queenctl",
        "WORSE_MACHINE_LIBRARY": "test/tests/support/libworse_machine.so",
    }
    return " ".join(f'{name}="$PWD/build/{path}"' for name, path in paths.items())


def sanitizer_options(preset: str) -> str:
    presets = json.loads((ROOT / "CMakePresets.json").read_text())["testPresets"]
    (variables,) = (each["environment"] for each in presets if each["name"] == preset)
    assignments = " ".join(f'{name}="{value}"' for name, value in variables.items())
    return assignments.replace("${sourceDir}", "$PWD")


def simulate(build: str, count: int) -> str:
    return f"build/{build}/tests/sim/queen_sim --seeds $SEED..$((SEED + {count - 1}))"


def stems(pattern: str, suffix: str) -> list[str]:
    return sorted(path.name.removesuffix(suffix) for path in ROOT.glob(f"{pattern}/*{suffix}"))


# -- Builds ---------------------------------------------------------------------------------------


def build(name: str, command: str, *builds: Job) -> Job:
    return Job(f"build-{name}", Lane.BUILD, command, BROKER, builds)


def sanitized_build(name: str, preset: str, *targets: str) -> Job:
    caf = "nice config/scripts/build-caf-tsan && " if preset == "tsan" else ""
    ninja = " ".join([NINJA, f"build/{preset}", *targets])
    return build(name, f"{caf}cmake --preset {preset} && {ninja}", TESTS)


# After CI, it has nothing to do. All other builds need its packages.
TESTS = build(
    "tests",
    "config/scripts/require-toolchain && config/scripts/install-packages tests && "
    "config/scripts/configure build/test && "
    f"{NINJA} build/test queenctl wire process queen_sim",
)
SDKS = build("sdks", f"{suite('sdk_typescript_build')} && {suite('sdk_go_build')}", TESTS)
OPTIMIZED = build("optimized", "config/scripts/build-optimized", TESTS)
ARM64 = build("arm64", "config/scripts/build-arm64", TESTS)

# -- Jobs of both ---------------------------------------------------------------------------------


def seed_jobs(batches: int, niceness: int) -> list[Job]:
    command = f"nice -n {niceness} {simulate('test', 250)}"
    names = (f"seeds-{number + 1:02}" for number in range(batches))
    return [Job(name, Lane.COMPUTE, command, SIMULATOR, (TESTS,)) for name in names]


def workflow_job(language: str, suffix: str = "") -> Job:
    command = (
        f"tests/conformance/workflows/simulator/run build/test {language} $SEED-$((SEED + 99)) "
        "--typescript-sdk build/test/tests/sdk/typescript/tree/net/sdk/typescript"
    )
    return Job(f"workflows-{language}{suffix}", Lane.NODES, command, WORKFLOWS, (SDKS,), HOUR_S)


def drill_job(name: str) -> Job:
    return Job(name, Lane.NODES, "tests/drill/run build/test $SEED", DRILL, (SDKS,), HOUR_S)


def fault_jobs(divisor: int) -> list[Job]:
    """They bypass ctest, because the full sizes exceed its time limit."""
    jobs, limit_s = [], max(HOUR_S, 2 * HOUR_S / divisor)
    for subject, sizes in FAULTS.items():
        variables = " ".join(f"QUEEN_TEST_{name}={size // divisor}" for name, size in sizes.items())
        command = (
            f"QUEEN_TEST_SEED=$SEED QUEEN_TEST_FLIP_SEED=$SEED {variables} "
            f"build/test/tests/process/process --warn NoTests '-#' '[#{subject}_test]~[.]'"
        )
        jobs.append(Job(f"faults-{subject}", Lane.NODES, command, PROCESS, (TESTS,), limit_s))
    return jobs


# -- The release check ----------------------------------------------------------------------------


def on_sanitized_broker(preset: str, broker: Job, name: str, inputs: tuple[str, ...]) -> Job:
    """CI's test program drives the broker, because a sanitized one takes long to compile."""
    part = f"{preset}-{name.removeprefix('process_').removesuffix('_production')}"
    variables = f'{sanitizer_options(preset)} QUEEND="$PWD/build/{preset}/net/queend"'
    return Job(part, Lane.NODES, f"{variables} {suite(name, part)}", inputs, (broker,))


def tsan_parts() -> list[Job]:
    broker = sanitized_build("tsan", "tsan", "queend")
    inputs = (*PROCESS, "config/scripts/build-caf-tsan")
    names = "cluster_production", "preemption", "crash_production", "step_production"
    return [on_sanitized_broker("tsan", broker, f"process_{name}", inputs) for name in names]


def asan_parts() -> list[Job]:
    fuzzers = (f"fuzz_{name}" for name in stems("tests/fuzz/parsers", "_target.cpp"))
    programs = sanitized_build("asan", "asan", "queend", *fuzzers)
    simulator = sanitized_build("asan-simulator", "asan", "queen_sim")
    low_priority = f"{sanitizer_options('asan')} nice"
    seeds = f"{low_priority} {simulate('asan', 25)}"
    fuzz = f"{low_priority} env {ctest('asan', 'fuzz', '-R ^fuzz_')}"
    return [
        *(Job(f"asan-seeds-{n}", Lane.COMPUTE, seeds, SIMULATOR, (simulator,)) for n in (1, 2)),
        on_sanitized_broker("asan", programs, "wire", WIRE),
        Job("asan-fuzzers", Lane.COMPUTE, fuzz, (*BROKER, *SUPPORT, "tests/fuzz"), (programs,)),
    ]


def optimized_parts() -> list[Job]:
    def part(name: str, command: str, inputs: tuple[str, ...]) -> Job:
        command = f"{programs_of('optimized')} {command}"
        return Job(f"optimized-{name}", Lane.NODES, command, (*inputs, *PROFILE), (OPTIMIZED,))

    packages = (
        "rm -rf build/release/artifacts && "
        "config/scripts/release build/optimized build/release/artifacts && "
        f'ARTIFACTS="$PWD/build/release/artifacts" {PYTEST_COMMAND} tests/packaging && '
        "tests/packaging/package-test build/optimized"
    )
    # The replay of old logs does not use the broker.
    data = f"tests/support/in-memory {PYTEST_COMMAND} tests/compatibility -k 'not replay_test'"
    upgrade = f"{UPGRADES} -k 'node_by_node and 10-leader and last'"
    return [
        Job("packages", Lane.NODES, packages, PACKAGES, (OPTIMIZED,)),
        part("wire", suite("wire", "optimized-wire"), WIRE),
        part("data", data, OLD_DATA),
        part("upgrade", upgrade, (*OLD_DATA, "tests/acceptance")),
        part("crash", suite("process_crash", "optimized-crash"), PROCESS),
    ]


def arm64_part() -> Job:
    command = f"{ARM64_PACKAGES} && tests/packaging/on-emulated-arm --smoke"
    return Job("arm64", Lane.NODES, command, (*PACKAGES, *PROCESS_TESTS, *FROZEN), (ARM64,))


def release_parts() -> list[Job]:
    """In the order of their builds. The last build has the shortest tests, and seeds fill gaps."""
    return [
        *(workflow_job(language) for language in LANGUAGES),
        drill_job("drill"),
        *tsan_parts(),
        *optimized_parts(),
        arm64_part(),
        *asan_parts(),
        *fault_jobs(divisor=5),
        *seed_jobs(batches=8, niceness=19),
    ]


# -- The soak -------------------------------------------------------------------------------------

# For the jobs that compile many times, or compile or run a whole sanitized preset.
LONG_LIMIT_S = 4 * HOUR_S


def mutation_jobs(per_job: int = 20) -> list[Job]:
    """They share one build folder, so they take turns in its lane."""
    names = stems("tests/sim/mutations", ".patch")
    batches = (" ".join(names[first : first + per_job]) for first in range(0, len(names), per_job))
    commands = (f"tests/sim/mutations/run {batch}" for batch in batches)
    return [
        Job(f"mutations-{number:02}", Lane.BUILD, command, builds=(TESTS,), limit_s=LONG_LIMIT_S)
        for number, command in enumerate(commands, 1)
    ]


def preset_jobs(preset: str, shards: int = 20) -> list[Job]:
    everything = dataclasses.replace(sanitized_build(f"{preset}-all", preset), limit_s=LONG_LIMIT_S)
    jobs = []
    for number in range(1, shards + 1):
        name = f"{preset}-{number:02}"
        every_nth_suite = ctest(preset, name, f"-LE ^lint$ -I {number},,{shards}")
        command = f"{sanitizer_options(preset)} {every_nth_suite}"
        jobs.append(Job(name, Lane.NODES, command, builds=(everything,), limit_s=LONG_LIMIT_S))
    return jobs


def labelled_suites() -> list[str]:
    """The suites with the label `verify`, which CI leaves out."""
    files = git("ls-files", "*CMakeLists.txt").split()
    text = "".join((ROOT / file).read_text() for file in files)
    return " ".join(re.findall(r"^ *queen_verify_only\((.*?)\)", text, re.M | re.S)).split()


def soak_jobs() -> list[Job]:
    everything = build("all", f"{NINJA} build/test", SDKS)
    suites = [
        Job(f"suite-{name}", Lane.NODES, suite(name), builds=(everything,))
        for name in labelled_suites()
    ]
    upgrades = f"QUEEN_FULL_SIZE=1 {programs_of('test')} {UPGRADES}"
    latency = f"QUEEN_TEST_SLOWEST_MS=2000 {programs_of('test')} {UPGRADES} -k node_by_node"
    emulated = f"{ARM64_PACKAGES} && tests/packaging/on-emulated-arm"
    others = [
        Job("upgrade-latency", Lane.ALONE, latency, builds=(TESTS,)),
        Job("upgrades", Lane.NODES, upgrades, builds=(TESTS,)),
        Job("arm64", Lane.NODES, emulated, builds=(ARM64,)),
        # It rebuilds the SDKs that other jobs use, and leaves them complete.
        Job("core", Lane.ALONE, f"QUEEN_FAIL_ON_SKIP=tests config/scripts/test && {SDKS.command}"),
    ]
    return take_turns(
        others,
        seed_jobs(batches=100, niceness=10),
        [workflow_job(name, f"-{number:02}") for number in range(1, 21) for name in LANGUAGES],
        [drill_job(f"drill-{number:02}") for number in range(1, 11)],
        fault_jobs(divisor=1),
        suites,
        mutation_jobs(),
        preset_jobs("asan"),
        preset_jobs("tsan"),
    )
