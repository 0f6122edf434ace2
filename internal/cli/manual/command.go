package manual

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kbroker/kbroker/internal/cli/output"
)

// shownMatches fit on a screen.
const shownMatches = 10

// Command returns kbroker docs for a tree of Markdown files, whose README.md is the table of contents.
func Command(files fs.FS) *cobra.Command {
	c := &cobra.Command{
		Use:   "docs [PAGE|WORDS]",
		Short: "Print or search the manual of this version",
		Long: "Without an argument, print the table of contents. A page is named by its path, as in a message or a link, or by the last\n" +
			"part of that path. PAGE#SECTION prints one section. Any other words are searched for, and the ten best sections that have\n" +
			"all of them are listed. You can also paste a whole error message, in quotes.\n" +
			"The exit code is 1 if nothing is found. The manual is part of the binary and needs no cluster.",
		Example: "  kbroker docs tables | less\n  kbroker docs operate/recovery#a-lost-disk\n  kbroker docs message too large\n" +
			"  kbroker docs -- --accept-loss",
		Args: cobra.ArbitraryArgs,
	}
	searchAll := c.Flags().Bool("search", false, "list every section that has the words, even if a page has that name")
	c.RunE = func(c *cobra.Command, args []string) error {
		pages, err := readPages(files)
		if err != nil {
			return err
		}
		words := strings.Join(args, " ")
		if *searchAll {
			return printMatches(c, pages, words, true)
		}
		return printPageOrMatches(c, pages, words)
	}
	c.ValidArgsFunction = func(_ *cobra.Command, args []string, start string) ([]string, cobra.ShellCompDirective) {
		pages, _ := readPages(files) // A shell has no place for an error.
		var names []string
		for _, p := range pages {
			if len(args) == 0 && strings.HasPrefix(p.name, start) {
				names = append(names, p.name)
			}
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
	return c
}

func printPageOrMatches(c *cobra.Command, pages []page, words string) error {
	// A name that was copied from a sentence often brings punctuation along.
	address := strings.Trim(cmp.Or(words, "README"), " \t\r\n.,;:()'\"`")
	name, anchor, _ := strings.Cut(address, "#")
	if named := pagesNamed(pages, name); len(named) > 0 {
		return printPage(c.OutOrStdout(), named, anchor)
	}
	if looksLikePage(pages, name) {
		return fmt.Errorf("there is no page %q; kbroker docs lists the pages, but those under 'Internals', the changelog, "+
			"the reports of tests, the alerts and the dashboard come only with the source and the packages", name)
	}
	return printMatches(c, pages, words, false)
}

// looksLikePage tells a wrong path, such as operate/disk, from words to search for, such as api/v1/lookup.
func looksLikePage(pages []page, name string) bool {
	if strings.Contains(name, " ") {
		return false
	}
	dir := path.Base(path.Dir(path.Clean(name)))
	return strings.HasSuffix(name, ".md") || strings.Contains(name, "internals/") || dir == "monitoring" ||
		slices.ContainsFunc(pages, func(p page) bool { return strings.HasPrefix(p.name, dir+"/") })
}

// printPage prints a page or one of its sections. If the name fits several pages, it lists them instead.
func printPage(out io.Writer, named []page, anchor string) error {
	fitting := slices.DeleteFunc(slices.Clone(named), func(p page) bool { return p.text(anchor) == "" })
	switch len(fitting) {
	case 0:
		if similar := parseQuery(strings.ReplaceAll(anchor, "-", " ")).search(named); len(similar) > 0 {
			return fmt.Errorf("there is no section %q; try kbroker docs %s", anchor, similar[0].address)
		}
		return fmt.Errorf("there is no section %q; kbroker docs %s prints the whole page", anchor, named[0].name)
	case 1:
		_, err := io.WriteString(out, fitting[0].text(anchor))
		return err
	}
	for _, p := range fitting {
		if err := printChoice(out, p.name, p.sections[0].heading); err != nil {
			return err
		}
	}
	return nil
}

func printMatches(c *cobra.Command, pages []page, words string, all bool) error {
	matches := findSections(pages, words)
	if len(matches) == 0 {
		return fmt.Errorf("the manual has nothing on %q; try fewer words, or run kbroker docs for the table of contents", words)
	}
	for i, m := range matches {
		if i == shownMatches && !all {
			return output.Say(c.ErrOrStderr(), "kbroker: these are %d of %d sections; --search lists all", i, len(matches))
		}
		if err := printChoice(c.OutOrStdout(), m.address, m.line); err != nil {
			return err
		}
	}
	return nil
}

func printChoice(out io.Writer, address, description string) error {
	_, err := fmt.Fprintf(out, "kbroker docs %s\n    %s\n", address, description)
	return err
}
