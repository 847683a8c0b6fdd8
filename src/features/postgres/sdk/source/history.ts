/** Has the server deliver the transaction that a source's position names, before the source continues from that position. */
import { isProvenBy, type Proof, provenPartOf } from '../../core/history.ts'
import { parseLsn, standbyStatus } from '../../core/pgoutput.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'
import { clock } from '../connector.ts'
import { CopyStream } from './copy-stream.ts'
import {
  checkSlot,
  openReplication,
  otherHistoryError,
  releaseSlot,
  startStatementOf,
} from './slot.ts'
import { type SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'

const keepaliveIntervalMs = 1000
const silenceMsMax = 120_000

/** Throws unless the slot has every change after the stored position, in the same history. */
export async function proveHistory(session: SourceSession, log: SourceLog): Promise<void> {
  const { position } = log
  if (position === undefined) return
  await releaseSlot(session.database, session.slot)
  await checkSlot(session, position)
  const { proof } = position
  if (proof?.transaction !== undefined && !(await isDelivered(session, proof)))
    throw await otherHistoryError(session, position)
  const proven = provenPartOf(position)
  if (proven.lsn < position.lsn) await log.commit({ position: proven })
}

async function isDelivered(session: SourceSession, proof: Proof): Promise<boolean> {
  const replication = await openReplication(session)
  const stream = CopyStream.open(replication, startStatementOf(session, parseLsn(proof.lsn)))
  const timer = setInterval(() => {
    // The LSN 0 confirms nothing.
    replication.sendCopyData(standbyStatus(0n, Date.now()))
  }, keepaliveIntervalMs)
  try {
    let isProven: boolean | undefined
    while (isProven === undefined) {
      const reader = await stream.take({ timeout: { clock, ms: silenceMsMax } })
      if (reader === undefined)
        throw new SluiceError('DATABASE_UNAVAILABLE', 'PostgreSQL has stopped sending changes')
      while (isProven === undefined && reader.next()) isProven = isProvenBy(proof, reader.message())
    }
    return isProven
  } finally {
    clearInterval(timer)
    await replication.close()
  }
}
