/** Finds the topic to which a cluster writes its audit log. */
import { type Admin } from './admin.ts'

/** Returns an empty string if auditing is disabled. The setting is static, so it is read from a running broker. */
export async function auditTopicOf(admin: Admin): Promise<string> {
  const { brokers } = await admin.describeCluster()
  const serving = brokers.find(({ isFenced }) => !isFenced)
  const entries = await admin.describeConfig({ type: 'broker', name: String(serving?.id ?? '') })
  return entries.find(({ key }) => key === 'audit.log.topic')?.value ?? ''
}
