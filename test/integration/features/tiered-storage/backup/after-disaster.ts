/** A disaster recovery fixture: two consecutive simulated clusters that share only a bucket. */
import { expect } from 'vitest'
import { withTieredCluster, type TieredFixture } from '../tiered/tiered-fixture.ts'

/** Runs `write` on one cluster, then `read` on an empty cluster that has only the first one's bucket. */
export async function afterDisaster(
  write: (fixture: TieredFixture) => Promise<void>,
  read: (fixture: TieredFixture) => Promise<void>,
  nodeCount = 2,
): Promise<void> {
  let objects = new Map<string, Uint8Array>()
  await withTieredCluster(1, async (fixture) => {
    await write(fixture)
    objects = new Map(fixture.store.objects)
  })
  await withTieredCluster(nodeCount, async (fixture) => {
    for (const [key, bytes] of objects) fixture.store.objects.set(key, bytes)
    await read(fixture)
    // The restored topic is uploaded under its own prefix, so the backup must be unchanged.
    expect([...objects].filter(([key, bytes]) => fixture.store.objects.get(key) !== bytes)).toEqual(
      [],
    )
  })
}
