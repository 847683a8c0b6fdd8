/**
 * An application with default options lives an ordinary life, and gives the batch result or refuses.
 * `LIFE_SEEDS=100-400` runs those seeds, and `LIFE_SEEDS=fresh:500` that many new ones.
 */
import { expect, test } from 'vitest'
import { seedsOf } from '../../seeds.ts'
import { type History } from './history.ts'
import { live } from './life.ts'
import { problemsOf } from './oracle.ts'
import { sample } from '../../../sample.ts'

/** Lists the input, with times relative to the first write. */
function describe({ plan, sent, outages, dropped, refusal }: History): string {
  const since = (ms: number): number => Math.round(ms - (sent[0]?.sentMs ?? 0))
  const records = sent.map(({ id, topic, partition, key, user, timeMs, sentMs }) => {
    const drops = dropped.filter((drop) => drop.timeMs === timeMs)
    const notes = drops.map(({ operator, reason }) => ` ${operator}:${reason}`).join('')
    return `${id}: ${topic}-${partition} key ${key} user ${user} time ${since(timeMs)} sent ${since(sentMs)}${notes}`
  })
  const stops = outages.map(({ fromMs, toMs }) => `${since(fromMs)}..${since(toMs)}`)
  return [JSON.stringify(plan), ...records, `outages ${stops.join()}`, refusal].join('\n')
}

test.each(sample(seedsOf(process.env['LIFE_SEEDS'] ?? '1-9,16,17,29'), 3))(
  'the defaults give the batch result, with late records accounted for, or a refusal: seed %i',
  async (seed) => {
    const history = await live(seed)
    expect(problemsOf(history), describe(history)).toEqual([])
  },
)
