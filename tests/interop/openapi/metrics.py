"""Whether Prometheus' own parsers read `/metrics`, in both formats and with the same samples.

  metrics.py ADMIN_URL
"""

import sys
import urllib.request

from prometheus_client import parser
from prometheus_client.openmetrics import parser as openmetrics

#: What Prometheus 3 sends.
PROMETHEUS = ("application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,"
              "application/openmetrics-text;version=0.0.1;q=0.5,text/plain;version=1.0.0;"
              "escaping=allow-utf-8;q=0.4,text/plain;version=0.0.4;q=0.3,*/*;q=0.2")


def samples(url, accept, content_type, parse):
    """The names and labels of a page; the parser refuses one that is not in its format."""
    request = urllib.request.Request(f"{url}/metrics", headers={"Accept": accept})
    with urllib.request.urlopen(request, timeout=20) as answer:
        got, page = answer.headers["Content-Type"], answer.read().decode()
    if not got.startswith(content_type):
        raise SystemExit(f"{accept} is answered with {got}")
    return {(one.name, *sorted(one.labels.items())) for family in parse(page)
            for one in family.samples}


text = samples(sys.argv[1], "*/*", "text/plain; version=0.0.4",
               parser.text_string_to_metric_families)
modern = samples(sys.argv[1], PROMETHEUS, "application/openmetrics-text; version=1.0.0",
                 openmetrics.text_string_to_metric_families)
if text != modern or len(text) < 50:
    raise SystemExit(f"the formats differ: {text ^ modern}")
print(f"{len(text)} samples in both formats")
