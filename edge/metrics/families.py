"""Builds Prometheus metric families from numbers that the node already has."""

from collections.abc import Callable, Mapping
from typing import Any

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.utils import floatToGoString

from edge.state.histogram import Histogram

Value = float | Mapping[Any, float]  # a mapping's key is a label value, or a tuple with one for each label


def counter(name: str, text: str, value: Value, *labels: str) -> Metric:
    """A total since the process started. Prometheus appends `_total` to `name`."""
    return _with_samples(CounterMetricFamily(name, text, labels=labels), value)


def totals_of(source: object, prefix: str) -> Callable[[str, str], Metric]:
    """Creates counters from attributes of `source`: with the prefix `edge_cache_`, `hits` becomes `edge_cache_hits`.

    Counts in a mapping get the label `reason`.
    """

    def total(attribute: str, text: str) -> Metric:
        value: Value = getattr(source, attribute)
        labels = ["reason"] if isinstance(value, Mapping) else []
        return counter(prefix + attribute, text, value, *labels)

    return total


def gauge(name: str, text: str, value: Value, *labels: str) -> Metric:
    """A value that can fall."""
    return _with_samples(GaugeMetricFamily(name, text, labels=labels), value)


def histogram(name: str, text: str, value: Histogram | Mapping[str, Histogram], *labels: str) -> Metric:
    """A distribution, or one for each value of the label."""
    family = HistogramMetricFamily(name, text, labels=labels)
    for key, series in value.items() if isinstance(value, Mapping) else [("", value)]:
        buckets = [(str(floatToGoString(bound)), count) for bound, count in series.cumulative()]  # type: ignore[no-untyped-call]
        family.add_metric([key] if labels else [], buckets, series.total)
    return family


def _with_samples(family: CounterMetricFamily | GaugeMetricFamily, value: Value) -> Metric:
    for key, number in value.items() if isinstance(value, Mapping) else [((), value)]:
        family.add_metric([key] if isinstance(key, str) else key, number)
    return family
