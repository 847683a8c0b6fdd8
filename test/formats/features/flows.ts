/** What flows store: waiting, suspended and dead jobs, the results of children, and tickets. */
import assert from 'node:assert/strict'
import { dayMs, type Context, type Feature, waitUntil } from '../feature.ts'

const open = async ({ client }: Context, name: string) =>
  client.jobs<string, string>(name, { results: true, retry: { attempts: 1 } })

export const flows: Feature = {
  name: 'flows with stored results, and with queued, delayed and dead children',
  level: 10,
  isBackedUp: true,
  async write(context) {
    const [parents, idle] = [await open(context, 'flow-parents'), await open(context, 'flow-idle')]
    await using _worker = parents.work(({ value, waitFor }) => {
      if (value === 'bad') throw new Error('no good')
      return value === 'plain' ? waitFor([idle.job('queued')]) : 'stored'
    })
    const children = [
      parents.job('good'),
      parents.job('bad'),
      idle.job('delayed', { delayMs: dayMs, optional: true }),
    ]
    const { id: dead } = await parents.add('root', { children })
    const { id: suspended } = await parents.add('plain')
    Object.assign(context.ids, { deadFlow: dead, suspendedJob: suspended })
    await waitUntil('the flows are at rest', async () => {
      const counts = [await parents.counts(), await idle.counts()] as const
      return counts[0].dead === 2 && counts[0].completed === 1 && counts[1].waiting === 1
    })
  },
  async check(context) {
    const [parents, idle] = [await open(context, 'flow-parents'), await open(context, 'flow-idle')]
    const { deadFlow = '', suspendedJob = '' } = context.ids
    const outline = (await parents.flow(deadFlow)) ?? []
    assert.deepEqual(
      outline.map(({ state }) => state),
      ['dead', 'completed', 'dead', 'scheduled'],
    )
    assert.partialDeepStrictEqual(await parents.counts(), { waitingChildren: 1, dead: 2 })
    await parents.retry(deadFlow)
    await idle.cancel(outline[3]?.id ?? '')
    await using _idle = idle.work(({ value }) => value)
    await using _parents = parents.work(async ({ value, children }) => {
      const results = [parents, idle].map(async (queue) => Array.fromAsync(children.results(queue)))
      return [value, ...(await Promise.all(results)).flat()].join(' ')
    })
    assert.equal(await parents.result(deadFlow), 'root stored bad')
    assert.equal(await parents.result(suspendedJob), 'plain queued')
  },
}
