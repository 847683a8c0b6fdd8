/**
 * `npm run release:check`: runs every check of a release in turn, which takes many hours. A second run resumes. The exit
 * status is 0 only if the test stages have passed on these files, and every campaign on the same code.
 *
 *   npm run release:check -- [--status | --save | CHECK[:PART]...]
 */
import { mainOrders } from '../test/rolling/orders.ts'
import { releases } from '../test/rolling/releases.ts'
import { mutants } from '../test/sim/mutants/all.ts'
import { stages } from './check-stages.ts'
import { type Check, runResumable } from './resumable-checks.ts'
import unshipped from './sim/unshipped.json' with { type: 'json' }

/** What the package and the image are built from. */
const product = [
  'src',
  'proto',
  'cluster',
  'scripts/entry',
  'scripts/build*',
  'tsconfig.json',
  'package*.json',
  ':!*.md',
]

/** Only `npm run sim` loads these scenarios. `lint/layers.cjs` keeps them out of the shipped code. */
const withoutScenarios = unshipped.map((path) => `:!test/sim/scenarios/${path}`)

/** `harness` has the campaign's own tests and checkers. */
const campaign = (script: string, args: string, ...harness: readonly string[]): Check => ({
  command: `npm run ${script} -- ${args}`,
  inputs: [
    ...product,
    ...(script === 'sim' ? [] : withoutScenarios),
    `scripts/${script}*`,
    'test/processes',
    ...harness,
  ],
})

const stageChecks = (isRelease: boolean): Record<string, Check> =>
  Object.fromEntries(
    stages
      .filter(({ tier }) => (tier === 'release') === isRelease)
      .map(({ name }) => [name, { command: `REQUIRE_ALL=1 ./scripts/test --stage ${name}` }]),
  )

const upgrades = releases.map(({ name }): [string, Check] => [
  `upgrade-from-${name}`,
  { ...campaign('upgrade', `--from ${name} --order`, 'test/rolling'), parts: mainOrders },
])

const mutantChecks = Array.from(
  new Set(mutants.map(({ scenario }) => scenario)),
  (scenario): [string, Check] => {
    return [`mutants-${scenario}`, campaign('sim', `--mutants --scenario ${scenario}`, 'test')]
  },
)

/** The `upgrade` fault runs the last release. */
const chaosHarness = ['test/chaos', 'test/rolling/releases.ts']

const checks = {
  ...stageChecks(false),
  quickstart: {
    command:
      'dir=$(mktemp -d) && git clone -q . "$dir" && (cd "$dir" && ./scripts/quickstart) && rm -rf "$dir"',
  },
  differential: campaign('interop', 'differential', 'test/interop/differential'),
  ...stageChecks(true),
  applications: campaign('interop', 'apps', 'test/interop/apps'),
  kubernetes: campaign(
    'interop',
    'kubernetes',
    'test/interop/kubernetes',
    'test/rolling/releases.ts',
  ),
  'chaos-containers': campaign('chaos', '--each', ...chaosHarness),
  'chaos-processes': campaign('chaos', '--each --process', ...chaosHarness),
  'crash-campaign': campaign('crash', '--cycles 1000', 'test/crash'),
  'crash-mutants': campaign('crash', '--mutants', 'test/crash'),
  'fresh-seeds': campaign('sim', '--fresh --minutes 30'),
  'fault-pairs': campaign('sim', '--fresh --scenario pairs --seeds 1000 --minutes 60'),
  'ordinary-year': campaign('sim', '--fresh --scenario ordinary-year --seeds 500 --minutes 120'),
  'streams-lives': {
    command: 'LIFE_SEEDS=fresh:500 ./scripts/test test/property/streams/life',
    inputs: [
      ...product,
      ...withoutScenarios,
      'test/property/seeds.ts',
      'test/property/streams/life',
      'test/integration/engine',
    ],
  },
  'postgres-copies': {
    command: 'COPY_SEEDS=fresh:100 ./scripts/test test/interop/postgres/copy/',
    inputs: [
      ...product,
      ...withoutScenarios,
      'test/property/seeds.ts',
      'test/interop/postgres',
      'test/interop/apps/postgres.ts',
      'test/processes',
    ],
  },
  ...Object.fromEntries(mutantChecks),
  ...Object.fromEntries(upgrades),
  // This runs the commands of a page, so it is repeated on every commit.
  locking: { command: 'npm run locking' },
  limits: campaign('limits', '', 'test/limits', 'test/capacity'),
  'broken-frames': campaign('broken-frames', '', 'test/broken-frames'),
  soak: campaign('soak', '--minutes 90 --store', 'test/soak', 'test/chaos'),
}

const root = new URL('..', import.meta.url).pathname
const { status, summary } = runResumable(checks, root, process.argv.slice(2))
console.log(summary)
process.exitCode = status
