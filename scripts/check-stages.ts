/** The stages of `check.ts`. Each runs the Vitest project of its name, except `static` and those with `select`. */

export interface Stage {
  readonly name: string
  /** The first command that runs it: `./scripts/test`, `./scripts/test --all` or `npm run release:check`. */
  readonly tier: 'fast' | 'all' | 'release'
  /** Limits a plain `./scripts/test` to these paths. `--all` and `--stage` run the whole stage. */
  readonly fastPaths?: readonly string[]
  /** CPU-bound stages run at the lowest priority, beside those that depend on real time. */
  readonly isBackground?: true
  /** What the host must have, or else tests are skipped. */
  readonly needs?: string
  /** Matches the tests that may be skipped here, because the stage `interop` requires them. */
  readonly deferred?: RegExp
  /** The arguments of Vitest that select the tests. */
  readonly select?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
}

const history = 'the full git history'

/** In the order in which they run. */
export const stages: readonly Stage[] = [
  { name: 'static', tier: 'fast', isBackground: true },
  { name: 'checks', tier: 'all', isBackground: true },
  {
    name: 'computing',
    tier: 'fast',
    fastPaths: ['test/unit/', 'test/golden/', 'test/sim/cluster-seeds'],
    isBackground: true,
  },
  { name: 'chaos', tier: 'all', needs: 'a Docker engine' },
  { name: 'upgrade', tier: 'all', needs: history },
  { name: 'formats', tier: 'all', needs: history },
  {
    name: 'clients',
    tier: 'all',
    needs: 'a JDK, Maven, and helm or micromamba',
    deferred: /promtool|pnpm/,
  },
  {
    name: 'processes',
    tier: 'all',
    needs: 'Linux with root, Chromium, PostgreSQL, curl and script',
    deferred: /^test\/interop\/|^test\/e2e\/installed.* pnpm /,
  },
  { name: 'browser', tier: 'all', needs: 'Chromium' },
  { name: 'crash', tier: 'all', needs: 'a C compiler' },
  {
    name: 'quick',
    tier: 'fast',
    fastPaths: ['test/unit/', 'test/contract/'],
    needs: 'Linux with root, direct I/O and systemd-analyze',
    deferred: /^test\/integration\/app\/doctor\/.*promtool/,
  },
  { name: 'failover', tier: 'fast' },
  { name: 'work', tier: 'all' },
  { name: 'long', tier: 'release', needs: history },
  {
    name: 'repeats',
    tier: 'release',
    select: [
      'test/property/kafka-requests',
      'test/integration/node/random-requests',
      'test/unit/protocol/grpc/mapping/mapping',
    ],
    env: { RUNS_PER_API: '200' },
  },
  {
    name: 'interop',
    tier: 'release',
    needs: 'the programs that docs/CONTRIBUTING.md lists under Release',
    select: ['test/interop', 'test/e2e/installed', 'test/integration/app/doctor'],
    env: { INTEROP: 'all' },
  },
]
