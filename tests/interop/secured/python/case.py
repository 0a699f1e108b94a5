"""What the clients in Python share. Their one argument is a JSON list of cases, each an object of
strings; each case is answered with a JSON line:

  {"case": name, "outcome": "done", "seconds": 0.4}
  {"case": name, "outcome": "failed", "seconds": 0.4, "error": ..., "log": ...}

`error` is what the application is told, `log` what its client logs as a warning or worse. A case
that stays (`stay_s`) first answers with the outcome "connected", then goes on writing; each record
may take `write_s`.
"""

import json
import logging
import sys
import time


#: Seconds between two records of a client that stays.
PAUSE_S = 0.2


class Cut(Exception):
    """The client goes on trying, and tells the application nothing."""


class Case:
    """The settings of one case, as attributes; what it does not have is None."""

    def __init__(self, settings):
        self.settings = settings
        self.began = time.monotonic()
        self.until = self.began + float(self.limit_s)

    def __getattr__(self, name):
        return self.settings.get(name)

    @property
    def protocol(self):
        """Kafka's name for how it connects."""
        return ("SASL_" if self.mechanism else "") + ("SSL" if self.ca else "PLAINTEXT")

    def left_s(self):
        """Seconds until it is cut; raises when there are none."""
        if (left := self.until - time.monotonic()) <= 0:
            raise Cut(f"no answer in time")
        return left

    def say(self, outcome, **more):
        seconds = round(time.monotonic() - self.began, 2)
        print(json.dumps({"case": self.case, "outcome": outcome, "seconds": seconds, **more}),
              flush=True)

    def staying(self):
        """Goes round until it has stayed long enough; the caller pauses."""
        if not self.stay_s:
            return
        self.say("connected")
        end = time.monotonic() + float(self.stay_s)
        while time.monotonic() < end:
            self.until = time.monotonic() + float(self.write_s)
            yield


class Lines(logging.Handler):
    """Warnings and worse of all loggers, since the case began."""

    def __init__(self):
        super().__init__()
        self.lines = []

    def emit(self, record):
        self.lines.append(record.getMessage())


def run(attempt):
    """Runs each case; `attempt` writes and reads, or raises."""
    log = Lines()
    logging.getLogger().addHandler(log)
    for settings in json.loads(sys.argv[1]):
        case = Case(settings)
        log.lines.clear()
        try:
            attempt(case)
        except Exception as error:
            case.say("failed", error=f"{type(error).__name__}: {error}", log="\n".join(log.lines))
        else:
            case.say("done")
