package kafkatools

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

// formatController stores what a new cluster begins with, and reports whether the node is one of its first voters. It checks all
// options before it writes.
func formatController(s *session, cfg *config.Config, levels map[string]int16) (founds bool, err error) {
	n, b := &cfg.Node, quorum.Bootstrap{Standalone: s.has("standalone")}
	for _, name := range lists.SortedKeys(levels) {
		b.Records = append(b.Records, &metadata.FeatureRecord{Name: name, Level: levels[name]})
	}
	if release, chosen := levels[metadata.FeatureMetadataVersion]; chosen && release < metadata.VersionSCRAM && s.has("add-scram") {
		return false, tersef("--add-scram needs metadata.version %s or later.",
			levelName(metadata.FeatureMetadataVersion, metadata.VersionSCRAM))
	}
	for i, value := range s.values("add-scram") {
		user, err := scram.ParseUser(value)
		if err != nil {
			return false, tersef("--add-scram number %d: %v", i+1, err)
		}
		b.Records = append(b.Records, metadata.SCRAMRecords([]scram.User{user})...)
	}
	voters, err := initialControllers(s, n.ControllerListeners[0])
	if err != nil {
		return false, err
	}
	own := slices.IndexFunc(voters, func(c metadata.Controller) bool { return c.Member.Node() == n.ID })
	if own >= 0 {
		b.Founders = voters
		if err := claimDir(s, n, n.MetadataLogDir, voters[own].Directory); err != nil {
			return false, err
		}
	} else if !b.Standalone && n.Standalone && len(n.Voters) == 0 {
		return false, tersef("A node that is no initial controller needs another controller in controller.quorum.bootstrap.servers: " +
			"this node would found a cluster of its own.")
	}
	return b.Standalone || own >= 0, s.env.Format(cfg, b)
}

// initialControllers parses --initial-controllers. listener names the voters' endpoints.
func initialControllers(s *session, listener string) (voters []metadata.Controller, err error) {
	if !s.has("initial-controllers") {
		return nil, nil
	}
	form := regexp.MustCompile(`^\s*(\d+)@(?:\[(.+)\]|([^:]+)):(\d+):(\S+)\s*$`)
	for entry := range strings.SplitSeq(strings.Trim(s.value("initial-controllers"), ", \r\n"), ",") {
		malformed := tersef("--initial-controllers: %q is not ID@HOST:PORT:DIRECTORY; kafka-storage random-uuid makes a directory id.", entry)
		parts := form.FindStringSubmatch(entry)
		if parts == nil {
			return nil, malformed
		}
		id, idErr := strconv.ParseInt(parts[1], 10, 32)
		port, portErr := strconv.ParseUint(parts[4], 10, 16)
		dir, dirErr := model.ParseUUID(parts[5])
		if idErr != nil || portErr != nil || dirErr != nil || dir == (model.UUID{}) {
			return nil, malformed
		}
		if slices.ContainsFunc(voters, func(c metadata.Controller) bool { return c.Member.Node() == int32(id) || c.Directory == dir }) {
			return nil, tersef("--initial-controllers: %q repeats a node id or a directory id.", entry)
		}
		voters = append(voters, metadata.Controller{
			Member: quorum.FounderID(int32(id), dir), Directory: dir,
			Listeners: []metadata.Listener{{Name: listener, Host: parts[2] + parts[3], Port: uint16(port)}},
		})
	}
	return voters, nil
}

// initialLevels returns the feature levels that --release-version and --feature choose. The kind of quorum decides kraft.version.
func initialLevels(s *session, n *config.Node) (levels map[string]int16, err error) {
	levels = map[string]int16{}
	if s.has("release-version") {
		if levels[metadata.FeatureMetadataVersion], err = parseRelease(s.value("release-version")); err != nil {
			return nil, err
		}
	}
	for _, pair := range s.values("feature") {
		name, level, err := parseFeature(pair)
		spec, supported := metadata.SupportedFeature(name)
		switch _, repeated := levels[name]; {
		case err != nil:
			return nil, err
		case !supported || name == metadata.FeatureKbrokerVersion:
			return nil, tersef("Unsupported feature: %s", name)
		case repeated:
			return nil, tersef("Feature %s was specified more than once.", name)
		case level < spec.Min || level > spec.Max:
			return nil, tersef("No feature:%s with feature level %d", name, level)
		case name == metadata.FeatureKRaftVersion && (level == 0) != (len(n.Voters) > 0):
			return nil, tersef("%s is 0 with controller.quorum.voters, and 1 without.", name)
		}
		levels[name] = level
	}
	if release, chosen := levels[metadata.FeatureMetadataVersion]; chosen {
		for _, f := range kafkaFeatures {
			if level, set := levels[f.name]; !set {
				levels[f.name] = f.levelAt(release)
			} else if level > 0 && release < f.requires {
				return nil, tersef("%s=%d requires metadata.version %s.", f.name, level,
					levelName(metadata.FeatureMetadataVersion, f.requires))
			}
		}
	}
	delete(levels, metadata.FeatureKRaftVersion)
	return levels, nil
}
