version: 2
updates:
  - package-ecosystem: gomod
    # The nested modules import the main one, so they must be updated with it.
    directories: [/, /bench/peers, /internal/ports/console/browser, /internal/test/apiserver, /deploy/validate]
    schedule:
      interval: monthly
    groups:
      go:
        patterns: ["*"]
    ignore:
      # Dragonboat and its own libraries stay at one commit; see docs/architecture.md.
      - dependency-name: github.com/lni/*

  - package-ecosystem: pip
    directory: /client/python
    schedule:
      interval: monthly
    versioning-strategy: increase-if-necessary

  - package-ecosystem: npm
    directory: /client/typescript
    schedule:
      interval: monthly
    ignore:
      # The types must be those of the oldest supported Node.
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: docker
    directory: /deploy
    schedule:
      interval: monthly

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
