# golangci-lint v2; the version that is used is pinned in .ci/run.
version: "2"

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - bodyclose
    - copyloopvar
    - durationcheck
    - errorlint
    - lll
    - misspell
    - nolintlint
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    - wastedassign
  settings:
    errcheck:
      exclude-functions: # documented never to fail
        - (*github.com/zeebo/blake3.Hasher).Write
        - (*bytes.Buffer).Write
    govet:
      disable:
        - inline # a suggestion, not a fault
      enable:
        - nilness
    lll:
      line-length: 180
    nolintlint:
      allow-unused: true # a reason beside an ignored Close is worth keeping
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: atomic
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: datarace
        - name: defer
          arguments: [[loop, immediate-recover, return]]
        - name: dot-imports
        - name: error-naming
        - name: errorf
        - name: exported
        - name: identical-branches
        - name: package-comments
        - name: range-val-address
        - name: receiver-naming
        - name: superfluous-else
        - name: time-equal
        - name: unexported-return
        - name: unreachable-code
        - name: waitgroup-by-value
    staticcheck:
      checks:
        - all
        - -QF* # suggestions, not faults
        - -S1016 # types of equal shape are not equal in meaning
        - -ST1000 # revive's package-comments says it
        - -ST1020 # a comment may begin otherwise than with the name
        - -ST1021
        - -ST1022
    unparam:
      check-exported: false
  exclusions:
    presets:
      - std-error-handling # Close, Flush, Print and the like
    rules:
      - { linters: [lll], path: sim/bites_test\.go } # its lines quote the program
      - linters: [revive] # "ErrX: what happened" is a good comment, too
        text: should be of the form
      - linters: [staticcheck] # names that are marked for users, and that this module needs
        path-except: ^examples/|(^|/)example[a-z_]*_test\.go$
        text: "^SA1019: .* is deprecated: Only logmesh itself calls this\\."
      - path: _test\.go
        linters: [revive]
        text: prefer not to defer inside loops
      - path: _test\.go
        linters: [unparam, bodyclose, errorlint]

formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      extra-rules: false
      module-path: github.com/logmesh/logmesh

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

run:
  timeout: 20m
