/** Helpers for tests of restore points on a simulated cluster. */
import {
  decodeHead,
  headName,
} from '../../../../../src/features/tiered-storage/core/backup/series.ts'
import { type OpenPoint, openPoint } from '../../../../sim/scenarios/backup/point-checker.ts'
import { frozenStore } from '../../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { type TieredFixture } from '../tiered/tiered-fixture.ts'

export const cluster = { type: 'cluster', name: '' } as const

/** Returns the sequence of the newest restore point of the only series, or 0. */
export function newestSequence(fixture: TieredFixture): number {
  const [key = ''] = fixture.keys(headName)
  const head = fixture.store.objects.get(key)
  return head === undefined ? 0 : (decodeHead(head).at(-1)?.sequence ?? 0)
}

export async function enableBackups(fixture: TieredFixture, topics = '.*'): Promise<void> {
  await fixture.admin.alterConfig(cluster, { 'backup.topics': topics, 'backup.interval.ms': '500' })
}

/** Waits for a restore point that began after this call, and opens it in a copy of the bucket. */
export async function nextPoint(fixture: TieredFixture): Promise<OpenPoint> {
  const sequence = newestSequence(fixture)
  await fixture.on.until(() => newestSequence(fixture) >= sequence + 2)
  return newestPoint(fixture)
}

export async function newestPoint({ store, on }: TieredFixture): Promise<OpenPoint> {
  return openPoint(frozenStore(new Map(store.objects)), on.cluster.clock, -1)
}
