/** The endpoint for PostgreSQL connectors. A connector has the ACLs of its state topic. */
import { connectorFinding } from '../admin/check-connectors.ts'
import { readConnectors } from '../sdk/status.ts'
import { type Handlers } from '../../../app/web/api/handlers.ts'

export const connectorHandlers = {
  'GET /connectors': async ({ access }) =>
    (await readConnectors(access.client())).map((status) => {
      const { isOk, isNote = false, message } = connectorFinding(status)
      return { ...status, ok: isOk, note: isOk && !isNote ? null : message }
    }),
} satisfies Partial<Handlers>
