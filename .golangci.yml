# The linters find faults that the compiler accepts, and error-prone habits.
# The tests in test/arch check the layout: floors, the length of functions and files, and package docs.
version: "2"
run:
  timeout: 30m
  build-tags: [upgrade]
linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - depguard
    - errcheck
    - errorlint
    - exhaustive
    - exptostd
    - fatcontext
    - forbidigo
    - govet
    - ineffassign
    - misspell
    - nilerr
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usetesting
    - whitespace
  settings:
    depguard:
      rules:
        replaced:
          deny:
            - pkg: math/rand$
              desc: use math/rand/v2 with a generator that the caller passes in
            - pkg: log$
              desc: components get a *zap.Logger from their owner
            - pkg: io/ioutil
              desc: use io and os
            - pkg: github.com/pkg/errors
              desc: use fmt.Errorf with %w
    errcheck:
      exclude-functions:
        - (io.Closer).Close
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^(fmt\.Print(|f|ln)|print|println)$
          msg: components log through their *zap.Logger; commands write to the writer they were given
        - pattern: ^kbin\.AppendCompact(Nullable)?String$
          msg: it appends nothing for a long string; use flex.AppendString
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: ["disableStutteringCheck"]
        - name: package-comments
        - name: receiver-naming
        - name: superfluous-else
        - name: unreachable-code
  exclusions:
    rules:
      - path: _test\.go
        linters: [errcheck, unparam, forbidigo]
      - path: ^test/
        linters: [errcheck, unparam]
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
formatters:
  enable: [gofmt]
