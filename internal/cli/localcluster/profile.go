package localcluster

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
	"github.com/kbroker/kbroker/internal/cli/profile"
)

// canonicalDir identifies the cluster from any working directory, also after its directory was deleted.
func (l localCluster) canonicalDir() string {
	dir, err := filepath.Abs(l.dir)
	if err != nil {
		return l.dir
	}
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		return resolved
	}
	if parent, err := filepath.EvalSymlinks(filepath.Dir(dir)); err == nil {
		return filepath.Join(parent, filepath.Base(dir))
	}
	return dir
}

// findCluster returns the cluster that a command about existing nodes means. Without --dir, that is the one in the working directory or
// above it. Only a person at a terminal gets the cluster of the current profile otherwise, because that may belong to another project.
func findCluster(o command.Options, c *cobra.Command, dir string) localCluster {
	if c.Flags().Changed("dir") {
		return localCluster{dir: dir}
	}
	l := nearestCluster(o)
	if l.elsewhere != "" && output.IsTerminal(o.In) && output.IsTerminal(o.Out) {
		_ = output.Say(o.Err, "using the cluster in %s", l.elsewhere)
		return localCluster{dir: l.elsewhere}
	}
	l.command = strings.Join(slices.Concat([]string{"kbroker cluster", c.Name()}, c.Flags().Args()), " ")
	return l
}

// dirToStart returns the directory that cluster start means. Only with nodes and without flags does it look for a cluster elsewhere.
func dirToStart(o command.Options, c *cobra.Command, dir string) (string, error) {
	if c.Flags().NArg() == 0 || c.Flags().NFlag() > 0 {
		return dir, nil
	}
	found := findCluster(o, c, dir)
	if found.elsewhere != "" && c.Flags().NArg() == 1 { // One node of a new cluster would wait for the others in vain.
		return "", found.errMissing()
	}
	return found.dir, nil
}

// nearestCluster returns the cluster in the working directory or above it. If there is none, the result names the working directory's.
func nearestCluster(o command.Options) localCluster {
	profiles, err := o.Env.LoadProfiles()
	isCluster := func(l localCluster) bool { // If its directory was deleted, stop must still forget it.
		return l.exists() || (err == nil && profiles.FindCluster(l.canonicalDir()) != nil)
	}
	here := localCluster{dir: clusterDir}
	if _, err := os.Stat(here.dir); err == nil || isCluster(here) {
		return here
	}
	for below, _ := os.Getwd(); below != filepath.Dir(below); below = filepath.Dir(below) {
		if above := (localCluster{dir: filepath.Join(filepath.Dir(below), clusterDir)}); isCluster(above) {
			_ = output.Say(o.Err, "using the cluster in %s", above.dir)
			return above
		}
	}
	if err == nil {
		if p := profiles.Find(cmp.Or(o.Env.Profile, profiles.Current)); p != nil {
			here.elsewhere = p.ClusterDir
		}
	}
	return here
}

// rememberCluster gives a local cluster a profile and makes it current. A failure is only a warning: the cluster runs.
func rememberCluster(o command.Options, l localCluster, nodes []*localNode) {
	if o.Env.ProfileFile == "" {
		return
	}
	addresses := make([]string, len(nodes))
	for i, n := range nodes {
		addresses[i] = n.address
	}
	p := profile.Profile{Bootstrap: strings.Join(addresses, ","), ClusterDir: l.canonicalDir()}
	if l.adminConfig() != "" {
		p.CommandConfig = filepath.Join(p.ClusterDir, adminFile)
	}
	err := o.ChangeProfiles("", func(s *profile.Set) error {
		p.Name = s.FreeName("local")
		if old := s.FindCluster(p.ClusterDir); old != nil {
			p.Name = old.Name
		}
		s.Push(p)
		return nil
	})
	if err != nil {
		_ = output.Say(o.Err, "kbroker: other commands need --bootstrap to find this cluster: %v", err)
	}
}

// forgetCluster deletes the profile of a local cluster unless one of its nodes runs.
func forgetCluster(o command.Options, l localCluster) {
	dir := l.canonicalDir()
	if s, err := o.Env.LoadProfiles(); err != nil || s.FindCluster(dir) == nil {
		return
	}
	if nodes, err := l.nodes(); err == nil && slices.ContainsFunc(nodes, (*localNode).running) {
		return
	}
	err := o.ChangeProfiles("", func(s *profile.Set) error {
		if p := s.FindCluster(dir); p != nil {
			s.Delete(p.Name)
		}
		return nil
	})
	if err != nil {
		_ = output.Say(o.Err, "kbroker: other commands still look for this cluster: %v", err)
	}
}
