/** A disaster recovery fixture: two consecutive simulated clusters that share only a bucket. */
import { expect } from 'vitest'
import { withTieredCluster, type TieredFixture } from '../tiered/tiered-fixture.ts'

/** Runs `write` on one cluster, then `read` on an empty cluster that has only the first one's bucket. */
export async function afterDisaster(
  write: (stage: TieredFixture) => Promise<void>,
  read: (stage: TieredFixture) => Promise<void>,
  nodeCount = 2,
): Promise<void> {
  let objects = new Map<string, Uint8Array>()
  await withTieredCluster(1, async (stage) => {
    await write(stage)
    objects = new Map(stage.store.objects)
  })
  await withTieredCluster(nodeCount, async (stage) => {
    for (const [key, bytes] of objects) stage.store.objects.set(key, bytes)
    await read(stage)
    // The restored topic is uploaded under its own prefix, so the backup must be unchanged.
    expect([...objects].filter(([key, bytes]) => stage.store.objects.get(key) !== bytes)).toEqual(
      [],
    )
  })
}
