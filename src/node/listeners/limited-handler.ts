/**
 * Enforces limits on a decoded request from any protocol, before it is authorized or handled: the length of its
 * strings, the number of its expensive entries, and the number of items inside a classic group's opaque bytes.
 */
import { type ApiName, operationOf } from '../../protocol/core/api/apis.ts'
import { stringCheckOf, type RequestCheck } from '../../protocol/core/api/string-check.ts'
import { rejectEmbeddedItems } from '../../log/coordinators/core/group/classic/embedded-items.ts'
import {
  consumerAssignment,
  consumerSubscription,
} from '../../protocol/kafka/core/schemas/consumer-protocol.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'

const embeddedChecks: { readonly [A in ApiName]?: RequestCheck<A> } = {
  'join-group': ({ protocols }) =>
    rejectEmbeddedItems(
      consumerSubscription,
      protocols.map(({ metadata }) => metadata),
    ),
  'sync-group': ({ assignments }) =>
    rejectEmbeddedItems(
      consumerAssignment,
      assignments.map(({ assignment }) => assignment),
    ),
}

const checksByApi = new Map<ApiName, unknown>()

export function withRequestLimits(handler: RequestHandler): RequestHandler {
  return {
    handle: (api, request, context) => {
      const checks = checksOf(api)
      for (const check of checks) {
        const rejection = check(request)
        if (rejection !== undefined) return Promise.resolve(rejection)
      }
      return handler.handle(api, request, context)
    },
  }
}

/** The checks that apply to an operation are selected at its first request. */
function checksOf<A extends ApiName>(api: A): readonly RequestCheck<A>[] {
  // The map holds the checks of each API under its name, which TypeScript cannot express.
  let checks = checksByApi.get(api) as readonly RequestCheck<A>[] | undefined
  if (checks === undefined) {
    const embedded: RequestCheck<A> | undefined = embeddedChecks[api]
    checks = [operationOf(api).limit, stringCheckOf(api), embedded].filter(
      (each) => each !== undefined,
    )
    checksByApi.set(api, checks)
  }
  return checks
}
