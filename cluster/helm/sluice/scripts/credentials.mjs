// Fills the Secret NAME-admin with a random password, unless another pod has. It runs before the node's container, whose
// variables come from that Secret. The templates thus contain no random value, and the plain manifest no password.
import { randomBytes } from 'node:crypto'
import { kubernetes, namespacePath, retry } from './clients.mjs'

const { env } = process
const path = `${namespacePath}/secrets/${env.SECRET}`

async function generate() {
  const { metadata, data = {} } = await kubernetes(path)
  if (data.password !== undefined) return
  // With the version, the change fails if another pod has been faster.
  await kubernetes(path, {
    metadata: { resourceVersion: metadata.resourceVersion },
    stringData: { username: 'admin', password: randomBytes(24).toString('hex') },
  })
}

process.on('SIGTERM', () => process.exit(1))
// A restart does not depend on the API server.
if (env.SLUICE_PASSWORD === undefined) await retry('the password', generate)
