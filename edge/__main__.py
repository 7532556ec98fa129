"""The program `edge`, and `python -m edge`."""

import signal


def main() -> None:
    """Run a command. Ctrl-C waits until `edge.cli.main` has imported it: an interrupted import has a traceback."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
    from edge import cli  # noqa: PLC0415

    cli.main()


if __name__ == "__main__":
    main()
