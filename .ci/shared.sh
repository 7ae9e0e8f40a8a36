# Sourced by the scripts of CI.

supported_pythons=(3.11 3.12 3.13 3.14 3.14t 3.15)

# within SECONDS COMMAND...: runs the command. If it takes longer, it is ended, and has failed.
within() {
    local code=0
    timeout --kill-after=10 "$@" || code=$?
    case $code in 124 | 137) echo "FAILED: not finished after $1 s, or killed: ${*:2}" >&2 ;; esac
    return "$code"
}

# apt_install PACKAGE...: installs those of these Debian packages that the machine lacks. That needs root.
apt_install() {
    local package missing=()
    for package; do
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    if [ "$(id -u)" != 0 ]; then
        echo "FAILED: as root, run: apt-get install ${missing[*]}" >&2
        return 1
    fi
    apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq -o DPkg::Lock::Timeout=300 \
        -o Dpkg::Use-Pty=0 --no-install-recommends "${missing[@]}" >/dev/null
}

# conda_python DIRECTORY VERSION [OPTION...]: installs a Python from conda-forge there. 3.14t is the one without the GIL.
conda_python() {
    local package=python=$2
    [[ $2 != *t ]] || package=python-freethreading=${2%t}
    within 300 micromamba create -q -y -p "$1" "${@:3}" --override-channels -c conda-forge "$package" >/dev/null
}

# Usage: pytest ... || repeat_failed [OPTION...]
# Real servers have a timing of their own, and share two cores with all that is tested beside them. So if at most three
# tests failed, and all of them are marked `real_timing`, they are repeated once by themselves, and count if they fail
# again. They are listed here, and in the file $PYREDIS_TEST_REPEATED, which `.ci/run` prints at its end.
repeat_failed() {
    # Other exit codes mean that pytest did not run all tests, so passing the failed ones would prove nothing.
    [ $? = 1 ] || return 1
    local failed files marked test
    failed=$(.venv/bin/python -c 'import json, sys; print(*json.load(sys.stdin), sep="\n")' \
        <.pytest_cache/v/cache/lastfailed) || return 1
    [ -n "$failed" ] && [ "$(wc -l <<<"$failed")" -le 3 ] || return 1
    # Only their files, because others may not import with old dependencies.
    mapfile -t files < <(cut -d: -f1 <<<"$failed" | sort -u)
    marked=$(within 300 .venv/bin/python -m pytest -q --collect-only -m real_timing "$@" "${files[@]}") || true
    while IFS= read -r test; do
        grep -qxF -- "$test" <<<"$marked" || { echo "FAILED, and not marked real_timing: $test" && return 1; }
    done <<<"$failed"
    sed 's/^/REPEATED /' <<<"$failed" | tee -a "${PYREDIS_TEST_REPEATED:-/dev/null}"
    within 600 .venv/bin/python -m pytest -q --last-failed --last-failed-no-failures none "$@" "${files[@]}"
}
