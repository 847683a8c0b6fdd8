/** The endpoint for Streams applications. */
import { VisibleStatus } from '../../../app/web/status/visible-status.ts'
import { type Handlers } from '../../../app/web/api/handlers.ts'

export const applicationHandlers = {
  'GET /streams': async ({ access }) => {
    const status = await VisibleStatus.of(access)
    return status.groups
      .filter(({ described }) => described.type === 'streams')
      .map((group) => status.group(group))
  },
} satisfies Partial<Handlers>
