/** Compares the precedence of quotas with a simple ranking model, and checks the encoding of quota entities. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  type QuotaEntity,
  quotaEntityOf,
  effectiveQuota,
  quotaResource,
} from '../../src/config/client-quotas.ts'

const names = ['', 'a', 'b', 'a/client/b', '50%2F'] as const
const anyName = fc.constantFrom(...names)
const anyEntity: fc.Arbitrary<QuotaEntity> = fc.oneof(
  fc.record({ type: fc.constant('client' as const), name: anyName }),
  fc.record({ type: fc.constant('user' as const), name: anyName }),
  fc.record({ type: fc.constant('user' as const), name: anyName, clientId: anyName }),
)

test('the most specific quota applies: user before client ID, and an exact name before the default before none', async () => {
  const quotas = fc.uniqueArray(anyEntity, { selector: quotaResource })
  const caller = fc.record({ user: anyName.filter((name) => name !== ''), clientId: anyName })
  await fc.assert(
    fc.property(quotas, caller, (entities, { user, clientId }) => {
      const specificity = (actual: string, name: string | undefined): number => {
        if (name === undefined) return 0
        return name === actual ? 2 : name === '' ? 1 : -1
      }
      const ranked = entities.flatMap((entity, value) => {
        const isClient = entity.type === 'client'
        const byUser = specificity(user, isClient ? undefined : entity.name)
        const byClient = specificity(clientId, isClient ? entity.name : entity.clientId)
        return byUser < 0 || byClient < 0 ? [] : [{ value, rank: byUser * 3 + byClient }]
      })
      const best = ranked.toSorted((left, right) => right.rank - left.rank)[0]
      const layer = entities.map(
        (entity, value) => [quotaResource(entity), { request_percentage: String(value) }] as const,
      )
      const found = effectiveQuota(
        { quotas: new Map(layer) },
        { user, clientId },
        'request_percentage',
      )
      expect(found?.value).toBe(best?.value)
    }),
  )
})

test('an entity survives the round trip through its key, whatever characters its names contain', async () => {
  const anyText = fc.string({ unit: fc.constantFrom('a', '/', '%', '2', 'F', '5', 'client') })
  const anyOne = fc.oneof(
    fc.record({ type: fc.constantFrom('client', 'ip', 'user'), name: anyText }),
    fc.record({ type: fc.constant('user' as const), name: anyText, clientId: anyText }),
  )
  await fc.assert(
    fc.property(anyOne, (entity) => {
      expect(quotaEntityOf(quotaResource(entity))).toEqual(entity)
    }),
  )
  for (const unknown of ['topic/a', 'user/a/b', 'user/a/client/b/c', 'group/a', ''])
    expect(quotaEntityOf(unknown)).toBeUndefined()
})
