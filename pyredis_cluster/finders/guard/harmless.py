"""Lists the modules, functions and audit events that are known to have no side effects."""

from __future__ import annotations

from typing import Final


def _names(text: str) -> frozenset[str]:
    return frozenset(text.split())


PACKAGES: Final = _names(
    """
    _argon2_cffi_bindings _regex _time_machine _yaml aiohttp argon2 bcrypt charset_normalizer cryptography
    frozenlist greenlet hiredis httptools libvalkey markupsafe msgpack msgspec multidict orjson propcache
    pydantic pydantic_core regex rpds simplejson sqlalchemy time_machine ujson websockets wrapt xxhash yaml
    yarl zope
    """
)
"""The packages whose compiled code only computes. Their Python code is watched like any other."""

LANGUAGE_HELPERS: Final = _names(
    "annotated_types asgiref exceptiongroup six sniffio typing_extensions typing_inspection"
)
"""Packages that only extend Python itself. Nobody mocks them, so a repeated call may always enter them."""

STANDARD_MODULES: Final = _names(
    """
    _abc _ast _asyncio _bisect _blake2 _bz2 _codecs _collections _contextvars _csv _datetime _decimal
    _elementtree _functools _hashlib _heapq _hmac _imp _io _json _locale _lsprof _lzma _md5 _multibytecodec
    _opcode _operator _pickle _queue _random _scproxy _sha1 _sha2 _sha256 _sha3 _sha512 _socket _sqlite3 _sre
    _ssl _stat _statistics _string _struct _sysconfig _thread _tokenize _tracemalloc _types _typing _uuid
    _warnings _weakref _zoneinfo _zstd array ast binascii builtins cmath collections compression contextvars
    datetime decimal errno faulthandler functools gc grp io itertools marshal math operator pickle pwd pyexpat
    re select sqlite3 ssl string sys time types typing unicodedata weakref xml zlib zoneinfo
    """
)
"""The compiled parts of the standard library that only compute or read, or that are checked elsewhere."""

_OS_FUNCTIONS: Final = _names(
    """
    access chdir chmod chown close confstr cpu_count device_encoding dup fchmod fdatasync fspath fstat fsync
    ftruncate get_blocking get_inheritable get_terminal_size getcwd getcwdb getegid geteuid getgid getloadavg
    getlogin getpid getppid getrandom getuid isatty kill link listdir listxattr getxattr lseek lstat mkdir
    open pipe pipe2 pread putenv read readlink remove rename replace rmdir scandir sched_getaffinity
    sched_yield set_blocking set_inheritable stat statvfs strerror symlink sysconf times truncate umask uname
    unlink unsetenv urandom utime waitpid waitstatus_to_exitcode write
    """
)
STANDARD_FUNCTIONS: Final = {
    "posix": _OS_FUNCTIONS,
    "nt": _OS_FUNCTIONS,
    "_signal": _names(
        "alarm getitimer getsignal pthread_sigmask set_wakeup_fd setitimer siginterrupt signal"
    ),
    "_winapi": _names("CloseHandle GetCurrentProcess LCMapStringEx"),
    "atexit": _names("unregister"),
    "msvcrt": _names("get_osfhandle"),
    "resource": _names("getpagesize getrlimit getrusage"),
}
"""The allowed functions of standard modules that also have unsafe ones.

Some of them, such as `remove`, do change something, but raise an audit event that is checked.
"""

AUDIT_EVENTS: Final = _names(
    """
    array builtins code compile cpython exec function gc glob marshal object pathlib pickle signal sys time
    _thread ftplib http imaplib poplib smtplib urllib os.chdir os.fwalk os.getxattr os.listdir os.listxattr
    os.putenv os.scandir os.unsetenv os.walk shutil socket.__new__ socket.getaddrinfo socket.gethostbyaddr
    socket.gethostbyname socket.gethostname socket.getnameinfo socket.getservbyname socket.getservbyport
    socket.bind sqlite3.connect/handle
    """
)
"""The harmless audit events, by their full names or by the part before the first dot.

The events of `shutil` and of protocols such as `smtplib` lead to file or socket events, which are checked.
"""

LOG_HANDLERS: Final = _names(
    """
    logging.StreamHandler logging.NullHandler unittest._log._CapturingHandler rich.logging.RichHandler
    django.utils.log.AdminEmailHandler
    """
)
"""The base classes of the log handlers that do not buffer records to send them later."""
