version: 2

updates:
  # The libs and apps are workspaces of the root, so its update covers their manifests.
  - package-ecosystem: npm
    directories: [/, /scripts/site, /test, /test/package/publish/tools]
    schedule:
      interval: weekly
    # A new release may be in the registry before its packages for other platforms are.
    cooldown:
      default-days: 7
    # Keeps the wide ranges of the peer dependencies.
    versioning-strategy: increase-if-necessary
    commit-message:
      prefix: dependencies
    groups:
      minor:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ['*']
