/** Mutants of fetch from follower (KIP-392). */
import { type Mutant } from './mutant.ts'

const fetch = 'src/log/broker/handlers/fetch-reads.ts'
const followerPlan = 'const plan = planRead(deps, request, hosted, entry)'

export const followerReadMutants: readonly Mutant[] = [
  {
    name: 'follower reads: a follower serves records above its high watermark',
    file: fetch,
    find: followerPlan,
    replacement: `const upTo = hosted.log.endOffset()
    const plan = upTo > entry.fetchOffset ? { entry, hosted, upTo } : undefined`,
    scenario: 'cluster',
    seedCountMax: 20,
  },
  {
    name: 'follower reads: a follower ignores read_committed',
    file: fetch,
    find: followerPlan,
    replacement:
      "const plan = planRead(deps, { ...request, isolation: 'uncommitted' }, hosted, entry)",
    scenario: 'transactions',
    seedCountMax: 20,
  },
]
