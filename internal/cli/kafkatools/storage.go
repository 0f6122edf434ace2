package kafkatools

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/firststart"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
)

func storageTool() tool {
	file := option{"config|c", text, "the node's server.properties"}
	return tool{
		helpSucceeds: true,
		command:      command{name: "kafka-storage", about: "Prepare and inspect a node's log directories."},
		subcommands: append([]command{
			{"info", "Print the ids stored in the directories.", []option{file}, storageInfo},
			{"format", "Mark the directories as those of a cluster.", []option{
				{"cluster-id|t", text, "the cluster's id, the same on all nodes"},
				file,
				{"add-scram|S", repeated, "a first user, as SCRAM-SHA-512=[name=NAME,password=PASSWORD]"},
				{"ignore-formatted|g", flag, "skip directories that are formatted already"},
				{"standalone|s", flag, "this controller starts the cluster as its only voter"},
				{"no-initial-controllers|N", flag, "this node joins a cluster that another one starts"},
				{"initial-controllers|I", text, "the first voters, the same on all of them: ID@HOST:PORT:DIRECTORY,..."},
				releaseVersion, featureLevel,
			}, formatStorage},
			{"random-uuid", "Print a new id.", nil, func(s *session) error { s.printf("%s", model.NewUUID()); return nil }},
		}, releaseCommands()...),
		report: reportUncaught,
	}
}

func (s *session) loadNodeConfig(path string) (*config.Config, error) {
	if _, err := os.Stat(path); err != nil { // Load takes an empty path for no file
		return nil, err
	}
	cfg, _, err := config.Load(config.Options{File: path, Env: s.env.Environ})
	if err != nil {
		return nil, throw(configException, "%s", lines(err.Error()))
	}
	return cfg, nil
}

// storageDirs returns the directories that a node uses. Only a controller stores metadata.
func storageDirs(n *config.Node) []string {
	if n.Controller {
		return sortedSet(append([]string{n.MetadataLogDir}, n.LogDirs...))
	}
	return sortedSet(n.LogDirs)
}

func storageInfo(s *session) error {
	cfg, err := s.loadNodeConfig(s.value("config"))
	if err := cmp.Or(s.require("config"), err); err != nil {
		return err
	}
	var dirs, problems []string
	var first *logdir.Meta
	for _, dir := range storageDirs(&cfg.Node) {
		if _, err := s.env.FS.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			problems = append(problems, dir+" does not exist")
			continue
		}
		dirs = append(dirs, dir)
		switch meta, found, err := logdir.ReadMeta(s.env.FS, dir); {
		case err != nil:
			problems = append(problems, err.Error())
		case !found:
			problems = append(problems, dir+" is not formatted.")
		case first == nil:
			first = &meta
		case meta.ClusterID != first.ClusterID:
			problems = append(problems, "Mismatched cluster IDs between storage directories.")
		case meta.NodeID != first.NodeID:
			problems = append(problems, "Mismatched node IDs between storage directories.")
		}
	}
	if len(dirs) == 1 {
		s.printf("Found log directory:\n  %s\n", dirs[0])
	} else if len(dirs) > 1 {
		s.printf("Found log directories:\n  %s\n", joinLines(dirs, "\n  "))
	}
	if first != nil {
		s.printf("Found metadata: {cluster.id=%s, directory.id=%s, node.id=%d, version=%d}\n", first.ClusterID,
			first.DirectoryID, first.NodeID, first.Version)
	}
	if len(problems) > 0 {
		s.printf("Found problem%s:\n  %s\n", plural(len(problems)), joinLines(problems, "\n  "))
		return errReported
	}
	return nil
}

func checkFormatOptions(s *session, n *config.Node) error {
	switch modes := s.among("standalone", "initial-controllers", "no-initial-controllers"); {
	case !regexp.MustCompile(`^[\w.+/=-]+$`).MatchString(n.ClusterID):
		return tersef("The cluster id %q is empty or has special characters; kafka-storage random-uuid makes one.", n.ClusterID)
	case len(modes) > 1:
		return usagef("argument --%s: not allowed with argument --%s", modes[1], modes[0])
	case len(n.Voters) > 0 && foundsCluster(s):
		return tersef("You cannot specify controller.quorum.voters and format the node with --initial-controllers or --standalone. " +
			"If you want to use dynamic quorum, please remove controller.quorum.voters and specify " +
			"controller.quorum.bootstrap.servers instead.")
	case n.Controller && len(n.Voters) == 0 && len(modes) == 0:
		return tersef("Because controller.quorum.voters is not set on this controller, you must specify one of the following: " +
			"--standalone, --initial-controllers, or --no-initial-controllers.")
	}
	return nil
}

func foundsCluster(s *session) bool { return s.has("standalone") || s.has("initial-controllers") }

// unformattedDirs fails if a directory belongs to another cluster or node.
func unformattedDirs(s *session, n *config.Node) (dirs []string, err error) {
	for _, dir := range storageDirs(n) {
		const mismatch = "Invalid %s in: %s/meta.properties. Expected %v, but read %v"
		switch meta, found, err := logdir.ReadMeta(s.env.FS, dir); {
		case err != nil:
			return nil, err
		case !found:
			dirs = append(dirs, dir)
		case meta.ClusterID != n.ClusterID:
			return nil, throw(runtimeException, mismatch, "cluster.id", dir, n.ClusterID, meta.ClusterID)
		case meta.NodeID != n.ID:
			return nil, throw(runtimeException, mismatch, "node.id", dir, n.ID, meta.NodeID)
		case !s.has("ignore-formatted"):
			return nil, tersef("Log directory %s is already formatted. Use --ignore-formatted to ignore this directory and format the others.", dir)
		}
	}
	return dirs, nil
}

func formatStorage(s *session) error {
	cfg, err := s.loadNodeConfig(s.value("config"))
	if err := cmp.Or(s.require("cluster-id", "config"), err); err != nil {
		return err
	}
	n := &cfg.Node
	n.ClusterID = strings.TrimSpace(s.value("cluster-id"))
	dirs, err := unformattedDirs(s, n)
	if err := cmp.Or(checkFormatOptions(s, n), err, firststart.Check(s.env.FS, cfg)); err != nil {
		return err
	}
	if len(dirs) == 0 {
		s.printf("All of the log directories are already formatted.")
		return nil
	}
	handOver := logdir.KeepOwners(dirs)
	defer func() {
		if err := handOver(); err != nil {
			s.logf("WARN", "%v", err)
		}
	}()
	levels, err := initialLevels(s, n)
	founds := false
	if err == nil && n.Controller && slices.Contains(dirs, n.MetadataLogDir) {
		founds, err = formatController(s, cfg, levels)
	}
	if err != nil {
		return err
	}
	release, _ := metadata.SupportedFeature(metadata.FeatureMetadataVersion)
	for _, dir := range dirs {
		if err := claimDir(s, n, dir, model.UUID{}); err != nil {
			return err
		}
		role := "metadata"
		if dir != n.MetadataLogDir {
			role = "data"
		} else if founds {
			role = "dynamic metadata voter"
		}
		s.printf("Formatting %s directory %s with metadata.version %s.", role, dir,
			levelName(release.Name, cmp.Or(levels[release.Name], release.Initial)))
	}
	return nil
}

// claimDir writes meta.properties unless the directory has one. A zero id means a new one.
func claimDir(s *session, n *config.Node, path string, id model.UUID) error {
	dir, err := logdir.Open(s.env.FS, path)
	if err != nil {
		return err
	}
	dir.Identify(id)
	return errors.Join(dir.Claim(n.ClusterID, n.ID), dir.Close(false, -1))
}
