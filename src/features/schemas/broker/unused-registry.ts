/**
 * Responds for a registry that has never stored anything, so that `_schemas` stays free for another registry, a mirror
 * or a restore. A read, or a change that is rejected, gets the response of an empty registry and creates nothing.
 */
import { offset } from '../../../base/id.ts'
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import { type Decision } from '../../../log/state-machine/core/state-machine.ts'
import { type RegistryApi } from '../core/api/schemas.ts'
import { Registry } from '../core/registry/registry.ts'
import { type RegistryServiceDeps, RegistryShardService } from './registry-service.ts'

const needsTopic = reject('NOT_READY', 'The schema registry has no topic yet.')

/** Returns undefined if the request would store records. */
export async function respondWhileUnused<A extends RegistryApi>(
  { checker, clock }: Pick<RegistryServiceDeps, 'checker' | 'clock'>,
  api: A,
  request: Apis[A]['request'],
  deadlineAtMs: number,
): Promise<Outcome<Apis[A]['response']> | undefined> {
  const empty = new Registry()
  const shard: RegistryServiceDeps['shard'] = {
    execute: async (decide) => Promise.resolve(outcomeOf(decide(empty))),
  }
  const deps = { shard, checker, clock, life: () => '', rejectIfReadOnly: () => undefined }
  const outcome = await new RegistryShardService(deps).handlers[api](request, { deadlineAtMs })
  return outcome === needsTopic ? undefined : outcome
}

function outcomeOf<T>(decision: Decision<unknown, T>): Outcome<T> {
  if (!decision.ok) return decision
  return decision.records.length > 0 ? needsTopic : { ok: true, value: decision.reply(offset(0)) }
}
