/**
 * `npm run release:check`: runs every check of a release in turn, which takes many hours. A second run resumes. The exit
 * status is 0 only if CI's stages have passed on this commit, and every campaign on the same code.
 *
 *   npm run release:check -- [--status] [CHECK...]
 */
import { releases } from '../test/rolling/releases.ts'
import { mutants } from '../test/sim/mutants/all.ts'
import { stages } from './check-stages.ts'
import { type Check, runResumable } from './resumable-checks.ts'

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
/** For campaigns that use neither the simulator nor its workloads. */
const nodes = [...product, ':!src/sim']

const campaign = (args: string, inputs = nodes): Check => ({ command: `npm run ${args}`, inputs })

const stageChecks = (isRelease: boolean): Record<string, Check> =>
  Object.fromEntries(
    stages
      .filter(({ tier }) => (tier === 'release') === isRelease)
      .map(({ name }) => [
        name,
        {
          command: `REQUIRE_ALL=1 ./scripts/test --stage ${name}`,
          ...(isRelease && { inputs: product }),
        },
      ]),
  )

const upgrades = releases.map(({ name }): [string, Check] => [
  `upgrade-from-${name}`,
  campaign(`upgrade -- --from ${name}`),
])

const mutantChecks = mutants.map(({ scenario }): [string, Check] => [
  `mutants-${scenario}`,
  campaign(`sim -- --mutants --scenario ${scenario}`, product),
])

const checks = {
  ...stageChecks(false),
  quickstart: {
    command:
      'dir=$(mktemp -d) && git clone -q . "$dir" && (cd "$dir" && ./scripts/quickstart) && rm -rf "$dir"',
  },
  // This downloads Kafka, without which the stage `interop` skips tests.
  differential: campaign('interop -- differential', product),
  ...stageChecks(true),
  applications: campaign('interop -- apps'),
  kubernetes: campaign('interop -- kubernetes'),
  'chaos-containers': campaign('chaos -- --each', product),
  'chaos-processes': campaign('chaos -- --each --process', product),
  'crash-campaign': campaign('crash -- --cycles 1000', product),
  'crash-mutants': campaign('crash -- --mutants', product),
  'fresh-seeds': campaign('sim -- --fresh --minutes 30', product),
  ...Object.fromEntries(mutantChecks),
  ...Object.fromEntries(upgrades),
  locking: campaign('locking'),
  limits: campaign('limits'),
  'broken-frames': campaign('broken-frames'),
  soak: campaign('soak -- --minutes 90 --store'),
}

const root = new URL('..', import.meta.url).pathname
const { status, summary } = runResumable(checks, root, process.argv.slice(2))
console.log(summary)
process.exitCode = status
