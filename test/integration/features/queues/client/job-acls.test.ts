/** Runs each call of `client.jobs` as a separate principal, which has only the ACLs of `docs/reference/required-acls.md`. */
import { expect, test } from 'vitest'
import { type NewAcl } from '../../../../../src/client/admin/security-admin.ts'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import { secured } from '../schedule/schedule-fixture.ts'
import { onCluster } from '../../../client/cluster-fixture.ts'

const [high, retries] = ['q.priority.high', 'q.q.retry q.priority.high.q.retry']
const levels = `q ${high}`
const topics = `${levels} q.dead`
const open = { 'describe-configs': `group ${topics}`, describe: topics }
/** The topics for each operation. `group` stands for the queue's group. */
const roles = {
  creator: { create: topics, 'alter-configs': 'group', read: `group ${topics}` },
  declarer: { create: topics, 'alter-configs': 'group', write: levels },
  urgent: { write: high },
  sender: { write: levels },
  pauser: { 'alter-configs': 'group' },
  reader: { describe: 'group', read: levels },
  worker: { read: `group ${levels} ${retries}`, write: `${retries} q.dead`, create: retries },
  canceller: { read: `group ${levels} ${retries}`, delete: levels },
  promoter: {
    read: `group ${levels} ${retries}`,
    write: `${levels} ${retries}`,
    delete: `${levels} ${retries}`,
  },
  reviver: {
    read: `group ${topics} q.dead.settled`,
    write: `${levels} q.dead.settled`,
    create: 'q.dead.settled',
  },
  purger: { read: `group ${levels} ${retries}`, delete: `${levels} ${retries}` },
}
const acls = Object.entries(roles).flatMap(([role, own]) =>
  [...Object.entries(open), ...Object.entries(own)].flatMap(([operation, names]) =>
    names.split(' ').map((name): NewAcl => ({
      principal: `User:${role}`,
      operation: operation as NewAcl['operation'],
      resourceType: name === 'group' ? 'group' : 'topic',
      name: name === 'group' ? 'q' : name,
    })),
  ),
)
const options = { priorities: { high: 2, normal: 1 }, results: true, retry: { when: () => false } }
const settings = {
  ...secured,
  'scheduled.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}

test('every call works without a warning under its listed ACLs, and not under those of another role', async () => {
  await onCluster(
    1,
    async ({ newClient, sleep }) => {
      await using clients = new AsyncDisposableStack()
      await clients.use(newClient()).admin.acls.add(acls)
      await sleep(500)
      const warnings: unknown[] = []
      const as = async (role: keyof typeof roles) => {
        const log = (level: string, event: string, fields: unknown) => {
          if (level === 'warn' && event !== 'first-dead-letter')
            warnings.push({ role, event, fields })
        }
        return clients
          .use(newClient({ clientId: `User:${role}` }, { telemetry: { log } }))
          .jobs<string>('q', options)
      }
      await expect(as('declarer')).rejects.toThrow('cannot create the share group of queue q')
      await as('creator')
      const [sender, urgent, reader, pauser] = [
        await as('sender'),
        await as('urgent'),
        await as('reader'),
        await as('pauser'),
      ]
      const worker = (await as('worker')).work(({ value }) => {
        if (value === 'dead') throw new Error('no good')
        if (value === 'retrying') throw new RetryAfterError(3_600_000)
        return value
      })
      expect(await reader.result((await urgent.add('done', { priority: 'high' })).id)).toBe('done')
      const add = async (value: string) =>
        sender.addMany([value, value, value], (_, index) => ({
          ...(index > 0 && { priority: 'high', uniqueId: `${value} ${index}` }),
          ...(value === 'scheduled' && { delayMs: 3_600_000 }),
        }))
      const [dead, later] = [
        await add('dead'),
        [...(await add('retrying')), ...(await add('scheduled'))],
      ]
      await sleep(5000)
      for (const state of ['dead', 'retrying', 'scheduled'] as const)
        expect(await reader.list(state)).toHaveLength(3)
      await pauser.pause()
      const [reviver, promoter, canceller] = [
        await as('reviver'),
        await as('promoter'),
        await as('canceller'),
      ]
      for (const { id } of dead) expect((await reviver.retry(id)).isRetried).toBe(true)
      for (const [index, { id }] of later.entries()) {
        if (index % 3 === 0) expect((await promoter.retry(id)).isRetried).toBe(true)
        if (index % 3 === 1) expect((await canceller.cancel(id)).isCancelled).toBe(true)
      }
      await sender.schedule('nightly', { cron: '0 3 * * *', value: 'x', priority: 'high' })
      expect(await sender.unschedule('nightly')).toBe(true)
      await sleep(1000)
      expect(await (await as('purger')).purge()).toBe(7)
      await pauser.resume()
      await worker.close()
      expect(warnings).toEqual([])
      const { id } = await sender.add('x')
      for (const denied of [
        async () => reader.add('x'),
        async () => urgent.add('x', { priority: 'high', uniqueId: 'a' }),
        async () => sender.get(id),
        async () => sender.pause(),
        async () => reader.cancel(id),
        async () => reader.purge(),
      ])
        await expect(denied(), String(denied)).rejects.toHaveProperty(
          'code',
          expect.stringMatching(/AUTHORIZATION_FAILED/),
        )
    },
    { settings },
  )
})
