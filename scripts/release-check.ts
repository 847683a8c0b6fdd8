/**
 * `npm run release:check`: runs every check of a release in turn, which takes many hours. A second run on the same commit
 * resumes. The exit status is 0 only if every check has passed on this commit.
 *
 *   npm run release:check -- [--status] [CHECK...]
 */
import { stages } from './check-stages.ts'
import { runResumable } from './resumable-checks.ts'

const stageChecks = (isRelease: boolean): Record<string, string> =>
  Object.fromEntries(
    stages
      .filter(({ tier }) => (tier === 'release') === isRelease)
      .map(({ name }) => [name, `REQUIRE_ALL=1 ./scripts/test --stage ${name}`]),
  )

const checks = {
  ...stageChecks(false),
  quickstart:
    'dir=$(mktemp -d) && git clone -q . "$dir" && (cd "$dir" && ./scripts/quickstart) && rm -rf "$dir"',
  // This downloads Kafka, without which the stage `interop` skips tests.
  differential: 'npm run interop -- differential',
  ...stageChecks(true),
  applications: 'npm run interop -- apps',
  kubernetes: 'npm run interop -- kubernetes',
  'chaos-containers': 'npm run chaos -- --each',
  'chaos-processes': 'npm run chaos -- --each --process',
  'crash-campaign': 'npm run crash -- --cycles 1000',
  'crash-mutants': 'npm run crash -- --mutants',
  'fresh-seeds': 'npm run sim -- --fresh --minutes 30',
  'sim-mutants': 'npm run sim -- --mutants',
  'all-upgrades': 'npm run upgrade',
  locking: 'npm run locking',
  limits: 'npm run limits',
  'broken-frames': 'npm run broken-frames',
  soak: 'npm run soak -- --minutes 90 --store',
}

const root = new URL('..', import.meta.url).pathname
const { status, summary } = runResumable(checks, root, process.argv.slice(2))
console.log(summary)
process.exitCode = status
