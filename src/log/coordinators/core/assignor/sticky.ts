/**
 * The sticky assignors balance partitions as evenly as the subscriptions allow, and move a partition only if that
 * improves the balance. The coordinator's `uniform` assignor is the same as the client's `sticky`. `cooperative-sticky`
 * also withholds a partition that changes owner until the previous owner has revoked it (KIP-429).
 */
import {
  type Assignment,
  type AssignorInput,
  type AssignorMember,
  AssignmentBuilder,
} from './assignor.ts'
import { type Partition, StickyBalance } from './sticky-balance.ts'

/** Assigns every partition of a subscribed topic to one of its subscribers. */
export function assignSticky(input: AssignorInput): Assignment {
  const builder = new AssignmentBuilder(input.members)
  for (const [member, partition] of balance(input).owners()) {
    builder.assign(member.id, partition.topic, partition.index)
  }
  return builder.build()
}

/** Like `assignSticky`, but omits partitions that another member still owns. The follow-up rebalance assigns them. */
export function assignCooperativeSticky(input: AssignorInput): Assignment {
  const builder = new AssignmentBuilder(input.members)
  const newestClaims = newestClaimants(input)
  for (const [member, partition] of balance(input).owners()) {
    const claimants = newestClaims.get(`${partition.index}:${partition.topic}`) ?? []
    const isHeldByAnother = claimants.some((claimant) => claimant !== member)
    if (!isHeldByAnother) builder.assign(member.id, partition.topic, partition.index)
  }
  return builder.build()
}

function balance(input: AssignorInput): StickyBalance {
  const balance = new StickyBalance(input)
  const claims = newestClaimants(input)
  const unowned: Partition[] = []
  for (const partition of balance.partitions()) {
    const claimants = claims.get(`${partition.index}:${partition.topic}`) ?? []
    const [owner] = claimants
    // If two members claim a partition in the same generation, either could be wrong, so neither keeps it.
    if (owner !== undefined && claimants.length === 1 && balance.keep(owner, partition)) continue
    unowned.push(partition)
  }
  balance.assignUnowned(unowned)
  balance.rebalance()
  return balance
}

/** Returns the members that claim to own each partition. Only claims from the newest generation count. */
function newestClaimants({ members }: AssignorInput): ReadonlyMap<string, AssignorMember[]> {
  const claims = new Map<string, AssignorMember[]>()
  for (const member of members) {
    const keys = [...(member.owned ?? [])].flatMap(([topic, partitions]) =>
      partitions.map((index) => `${index}:${topic}`),
    )
    for (const key of keys) {
      const others = claims.get(key)
      const newest = others?.[0]?.generation ?? 0
      const generation = member.generation ?? 0
      if (others === undefined || generation > newest) claims.set(key, [member])
      else if (generation === newest) others.push(member)
    }
  }
  return claims
}
