/** The capacity of the outcomes that a node remembers for repeated changes of the HTTP API. */
import { handleChange } from '../../src/app/web/api/confirmations.ts'
import { type ClusterAccess } from '../../src/app/web/cluster-access.ts'
import { present } from '../../src/base/assert.ts'
import { capacity, countOf, times } from './capacity.ts'

const outcomes = capacity({
  limits: ['app/web/api/confirmations.ts#confirmationCountMax'],
  title: 'outcomes of confirmed changes',
  ends: ['newer changes'],
  isFair: true,
  run: async (_, use) => {
    const services = new Map<unknown, object>()
    const shared = {
      started: { settings: {} },
      service: (Service: new (shared: object) => object) =>
        services.getOrInsertComputed(Service, () => new Service(shared)),
    }
    const access = { shared } as unknown as ClusterAccess
    const change = async (principal: string, query: Parameters<typeof handleChange>[2]) => {
      const request = { caller: { principal }, body: new Uint8Array() }
      const run = async () => Promise.resolve({ records: [] })
      const plan = async () => Promise.resolve({ target: {}, run })
      return handleChange(access, { subject: ['produce', 'a'], request, plan } as never, query)
    }
    const byUser = new Map<string, readonly string[]>()
    const heldBy = async (user: string): Promise<number> => {
      const repeats = (byUser.get(user) ?? []).map(async (previewId) =>
        change(user, { previewId, repeat: true }),
      )
      return countOf(await Promise.allSettled(repeats), ({ status }) => status === 'fulfilled')
    }
    const confirm = async (user: string): Promise<string> => {
      const previewId = present((await change(user, { dryRun: true })).previewId, 'a preview ID')
      await change(user, { previewId })
      return previewId
    }
    await use({
      add: async (count, user) => {
        byUser.set(user, await Promise.all(times(count, async () => confirm(user))))
        return heldBy(user)
      },
      heldBy,
      end: { 'newer changes': () => undefined },
    })
  },
})

export const confirmationCapacities = [outcomes]
