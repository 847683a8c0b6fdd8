/** Test helper that runs the plan of a Kafka API against a given operation outcome. */
import { nodeId } from '../../../../../src/base/id.ts'
import { type Outcome } from '../../../../../src/protocol/core/api/error-code.ts'
import { FetchSessions } from '../../../../../src/protocol/kafka/core/apis/fetch-sessions.ts'
import { ResumingProducers } from '../../../../../src/protocol/kafka/core/apis/resuming-producers.ts'
import { systemPasswords } from '../../../../../src/host/system/security/system-passwords.ts'
import {
  type KafkaApi,
  type PlanContext,
  ConnectionState,
} from '../../../../../src/protocol/kafka/core/apis/plan.ts'

/** Gives every operation of a concurrent step the same outcome, last one first. */
export function completeAll(
  step: { readonly operations: readonly { readonly onOutcome: (outcome: never) => void }[] },
  outcome: Outcome<unknown>,
): void {
  for (const { onOutcome } of step.operations.toReversed()) onOutcome(outcome as never)
}

/**
 * Returns the plan's first operation request and the step that follows `outcome`. If the plan needs no operation,
 * returns only its final step.
 */
export function runPlan(
  api: KafkaApi,
  request: unknown,
  outcome: Outcome<unknown>,
  overrides: Partial<PlanContext> = {},
): readonly unknown[] {
  const step = api.plan(request as never, {
    version: 1,
    nodeId: nodeId(1),
    sessions: new FetchSessions(),
    connectionState: new ConnectionState(),
    resumingProducers: new ResumingProducers(),
    wallMs: () => 0,
    responseBytesMax: () => 0,
    served: [],
    digests: systemPasswords,
    topics: { idOf: () => undefined, nameOf: () => undefined, partitionCountOf: () => 1 },
    ...overrides,
  })
  if ('operations' in step) {
    completeAll(step, outcome)
    return [step.operations[0]?.request, step.next()]
  }
  if (!('operation' in step)) return [step]
  const next: (outcome: never) => unknown = step.next
  return [step.request, next(outcome as never)]
}
