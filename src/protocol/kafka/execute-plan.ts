/** Executes the steps of a plan (`protocol/kafka/core/apis/plan.ts`) until one ends the request. */
import { type ApiName, type Apis } from '../core/api/apis.ts'
import { type Outcome } from '../core/api/error-code.ts'
import { type ConcurrentOperations, type OperationSteps, type Step } from './core/apis/plan.ts'

export interface OperationCall<A extends ApiName> {
  readonly operation: A
  readonly request: Apis[A]['request']
  readonly timeoutMs?: number | undefined
}

export type FinalStep = Exclude<Step<unknown>, { readonly next: unknown }>

/** Performs the steps of one request. `R` identifies the request. */
export interface PlanExecutor<R> {
  readonly call: <A extends ApiName>(
    request: R,
    call: OperationCall<A>,
    onOutcome: (outcome: Outcome<Apis[A]['response']>) => void,
  ) => void
  readonly finish: (request: R, step: FinalStep) => void
}

export function executePlan<R>(executor: PlanExecutor<R>, request: R, step: Step<unknown>): void {
  if ('operation' in step) executeOne(executor, request, step)
  else if ('operations' in step) {
    let pendingCount = step.operations.length
    // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- A ties the parts inside together
    const start = <A extends ApiName>(one: ConcurrentOperations[A]): void => {
      executor.call<A>(request, one, (outcome) => {
        one.onOutcome(outcome)
        if (--pendingCount === 0) continuePlan(executor, request, step.next())
      })
    }
    for (const one of step.operations) start(one)
  } else executor.finish(request, step)
}

// eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- A ties the parts inside together
function executeOne<R, A extends ApiName>(
  executor: PlanExecutor<R>,
  request: R,
  step: OperationSteps<unknown>[A],
): void {
  executor.call<A>(request, step, (outcome) => {
    continuePlan(executor, request, step.next(outcome))
  })
}

/** An outcome may arrive in the middle of the broker's work, where no further operation may start. */
function continuePlan<R>(executor: PlanExecutor<R>, request: R, step: Step<unknown>): void {
  if ('next' in step)
    queueMicrotask(() => {
      executePlan(executor, request, step)
    })
  else executor.finish(request, step)
}
