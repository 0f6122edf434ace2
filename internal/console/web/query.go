package web

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/console/browse"
)

// parseQuery reads the parameters of a page of records.
func parseQuery(topic string, params url.Values, isNewest browse.IsNewest) (q browse.Query, invalid error) {
	number := func(name, text string) int64 {
		n, err := parseNumber(name, cmp.Or(text, "0"))
		invalid = cmp.Or(invalid, err)
		return n
	}
	flag := func(name string) bool {
		set, err := strconv.ParseBool(cmp.Or(params.Get(name), "false"))
		if err != nil {
			invalid = fmt.Errorf("%s is %q: want true or false", name, params.Get(name))
		}
		return set
	}
	q = browse.Query{
		Topic: topic, Last: browse.MaxPartitions - 1, From: cmp.Or(params.Get("from"), browse.FromNewest), At: number("at", params.Get("at")),
		Since: number("since", params.Get("since")), Before: number("before", params.Get("before")),
		Columns: params.Get("columns"), KeyDecoder: params.Get("decoder"), ValueDecoder: params.Get("valueDecoder"),
	}
	if flag("table") {
		q.Table = isNewest
	}
	if chosen := params.Get("partition"); chosen != "" {
		first, last, _ := strings.Cut(chosen, "-")
		q.First, q.Last = number("partition", cmp.Or(first, chosen)), number("partition", cmp.Or(last, first))
	}
	for position := range strings.FieldsFuncSeq(params.Get("cursor"), func(r rune) bool { return r == ',' }) {
		if q.Cursor = append(q.Cursor, number("cursor", position)); len(q.Cursor) > browse.MaxPartitions {
			break
		}
	}
	var err error
	q.Conditions, err = parseConditions(params, flag("ignoreCase"))
	return q, cmp.Or(invalid, err)
}

var numberedParameter = regexp.MustCompile(`^(?:text|match|field|in)(\d+)$`)

// parseConditions reads text, match, field and in for the first condition, text2 and so on for the second.
func parseConditions(params url.Values, ignoreCase bool) (conditions []browse.Search, _ error) {
	known := map[string]bool{}
	for n, suffix := 1, ""; n <= browse.MaxConditions; n, suffix = n+1, strconv.Itoa(n+1) {
		known[suffix] = true
		conditions = append(conditions, browse.Search{Text: params.Get("text" + suffix), Match: params.Get("match" + suffix),
			Field: params.Get("field" + suffix), In: params.Get("in" + suffix), IgnoreCase: ignoreCase})
	}
	for name := range params {
		if found := numberedParameter.FindStringSubmatch(name); found != nil && !known[found[1]] {
			return nil, fmt.Errorf("there is no parameter %s: further conditions have the numbers 2 to %d", name, browse.MaxConditions)
		}
	}
	return conditions, nil
}

func parsePartition(t *kadm.TopicDetail, text string) (int32, error) {
	p, err := parseNumber("partition", text)
	if err == nil && (p < 0 || p >= int64(len(t.Partitions))) {
		err = fmt.Errorf("topic %s has no partition %d", t.Topic, p)
	}
	return int32(p), err
}

func parseNumber(name, text string) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s is %q: want a whole number", name, text)
	}
	return n, nil
}
