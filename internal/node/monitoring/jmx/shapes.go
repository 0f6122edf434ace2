package jmx

import (
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
)

// translation computes the series of a bean from the metric with the given name.
type translation func(s *scrape, source string) []sample

// same keeps the series and their labels.
func same(s *scrape, source string) []sample { return s.samples(source) }

// total sums all series. If there is none, the value is unknown.
func total(s *scrape, source string) []sample {
	all := s.samples(source)
	if len(all) == 0 {
		return nil
	}
	return []sample{{value: sum(all)}}
}

// only sums the series whose label has one of the values.
func only(label string, values ...string) translation {
	return func(s *scrape, source string) []sample {
		all := s.samples(source)
		if len(all) == 0 {
			return nil
		}
		return []sample{{value: sum(slices.DeleteFunc(all, func(v sample) bool { return !slices.Contains(values, v.labels[label]) }))}}
	}
}

// relabeled changes the labels of each series.
func relabeled(change func(labels) labels) translation {
	return func(s *scrape, source string) []sample {
		all := s.samples(source)
		for i := range all {
			all[i].labels = change(all[i].labels)
		}
		return all
	}
}

// onActiveController reports a figure of the whole cluster once, so that its sum, maximum and average over the nodes are all right.
func onActiveController(t translation) translation {
	return func(s *scrape, source string) []sample {
		if !s.isActiveController() {
			return nil
		}
		return t(s, source)
	}
}

// byTopic adds the broker's total, which in Kafka is the series without a topic.
func byTopic(s *scrape, source string) []sample {
	all := s.samples(source)
	if len(all) == 0 {
		return nil
	}
	return append(all, sample{value: s.history.total(source, all)})
}

// flagged gives a 1 to each under-replicated partition in one of the states. A series without labels counts the other partitions
// of the source, so the sum is right without a series for every partition.
func flagged(states ...string) translation {
	return func(s *scrape, source string) []sample {
		out := total(s, source)
		if out == nil {
			return nil
		}
		for _, v := range s.samples("kbroker_partition_missing_replicas") {
			if slices.Contains(states, v.labels["min_isr"]) {
				delete(v.labels, "min_isr")
				out = append(out, sample{v.labels, 1})
				out[0].value--
			}
		}
		return out
	}
}

// failures counts an API's errors that are not the client's to expect. The source has no series before the first error.
func failures(api string) translation {
	unexpected := []string{"UNKNOWN_SERVER_ERROR", "KAFKA_STORAGE_ERROR", "CORRUPT_MESSAGE", "INVALID_RECORD"}
	return func(s *scrape, source string) []sample {
		if !s.isBroker() {
			return nil
		}
		return []sample{{value: sum(slices.DeleteFunc(s.samples(source), func(v sample) bool {
			return v.labels["api"] != api || !slices.Contains(unexpected, v.labels["error"])
		}))}}
	}
}

// brokerState has the numbers of Kafka's states RUNNING and UNKNOWN.
func brokerState(s *scrape, source string) []sample {
	const running, unknown = 3, 127
	switch {
	case !s.isBroker():
		return nil
	case sum(s.samples(source)) > 0:
		return []sample{{value: running}}
	}
	return []sample{{value: unknown}}
}

// requestOf returns the kind of request that a histogram measures, or "" if it measures something else.
func requestOf(m *dto.Metric) string {
	l := labelsOf(m)
	return l["api"] + l["request"]
}

func requestLabels(request string) labels {
	if request == "" {
		return labels{}
	}
	return labels{"request": request}
}

// counts returns the number of observations of histograms, by request.
func counts(s *scrape, sources string) []sample {
	var out []sample
	for source := range strings.SplitSeq(sources, ", ") {
		first := len(out)
		for _, m := range s.families[source] {
			request := requestOf(m)
			if request != "" || len(out) == first {
				out = append(out, sample{labels: requestLabels(request)})
			}
			out[len(out)-1].value += float64(m.GetHistogram().GetSampleCount())
		}
	}
	return out
}

// timer returns the counts of histograms, and their recent quantiles in milliseconds. Series without a request are merged.
func timer(s *scrape, sources string) []sample {
	recent := map[string]*distribution{}
	add := func(series []*dto.Metric, sign float64) {
		for _, m := range series {
			request := requestOf(m)
			if recent[request] == nil {
				recent[request] = &distribution{}
			}
			recent[request].add(m.GetHistogram(), sign)
		}
	}
	for source := range strings.SplitSeq(sources, ", ") {
		add(s.families[source], 1)
		add(s.history.older[source], -1)
	}
	all := counts(s, sources)
	out := slices.Clone(all)
	for _, c := range all {
		request := c.labels["request"]
		if c.value == 0 && request != "" { // most APIs are never used
			continue
		}
		for _, name := range []string{"0.50", "0.75", "0.95", "0.98", "0.99", "0.999"} {
			q, _ := strconv.ParseFloat(name, 64)
			v := sample{requestLabels(request), 1000 * recent[request].quantile(q)}
			v.labels["quantile"] = name
			out = append(out, v)
		}
	}
	return out
}
