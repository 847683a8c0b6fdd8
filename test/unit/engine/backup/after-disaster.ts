/** Two simulated clusters in a row that share nothing but a bucket. */
import { expect } from 'vitest'
import { onTiers, type TieredStage } from '../tiered/tiered-stage.ts'

/** Runs `write` on one cluster, and `read` on an empty one that has nothing of it but the bucket. */
export async function afterDisaster(
  write: (stage: TieredStage) => Promise<void>,
  read: (stage: TieredStage) => Promise<void>,
  nodeCount = 2,
): Promise<void> {
  let objects = new Map<string, Uint8Array>()
  await onTiers(1, async (stage) => {
    await write(stage)
    objects = new Map(stage.store.objects)
  })
  await onTiers(nodeCount, async (stage) => {
    for (const [key, bytes] of objects) stage.store.objects.set(key, bytes)
    await read(stage)
    // The restored topic is written under a prefix of its own.
    expect([...objects].filter(([key, bytes]) => stage.store.objects.get(key) !== bytes)).toEqual(
      [],
    )
  })
}
