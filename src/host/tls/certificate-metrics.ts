/** Reports when the certificates of a node's listeners expire. */
import { X509Certificate } from 'node:crypto'
import { pemPartsOf } from '../../protocol/core/certificate/pem.ts'
import { type Metric, metric } from '../../ports/telemetry.ts'
import { type CurrentCertificates, type LoadedCertificates } from './certificates.ts'
import { type BrokerHealth } from '../../protocol/core/api/health.ts'

/** The earliest expiry in each store, in seconds since the Unix epoch. Infinity for an empty store. */
type Expiries = Readonly<Record<'keystore' | 'truststore', number>>

const parsed = new WeakMap<LoadedCertificates, Expiries>()

export function certificateMetric(byListener: ReadonlyMap<string, CurrentCertificates>): Metric {
  return metric('sluice_certificate_expiry_timestamp_seconds', samplesOf(byListener))
}

function samplesOf(byListener: ReadonlyMap<string, CurrentCertificates>): readonly {
  readonly labels: { readonly listener: string; readonly store: string }
  readonly value: number
}[] {
  return [...byListener].flatMap(([listener, certificates]) =>
    Object.entries(expiriesOf(certificates.current()))
      .filter(([, value]) => Number.isFinite(value))
      .map(([store, value]) => ({ labels: { listener, store }, value })),
  )
}

export function firstExpiryOf(
  byListener: ReadonlyMap<string, CurrentCertificates>,
  wallMs: number,
): BrokerHealth['certificate'] {
  const [first] = samplesOf(byListener).toSorted((one, other) => one.value - other.value)
  return (
    first && { ...first.labels, remainingMs: Math.max(0, Math.floor(first.value * 1000 - wallMs)) }
  )
}

function expiriesOf(loaded: LoadedCertificates): Expiries {
  const { cert = '', ca = [] } = loaded.pem
  return parsed.getOrInsertComputed(loaded, () => ({
    keystore: Math.min(...pemPartsOf(cert).certificates.map(expiryOf)),
    truststore: Math.min(...ca.map(expiryOf)),
  }))
}

function expiryOf(pem: string): number {
  try {
    return new X509Certificate(pem).validToDate.getTime() / 1000
  } catch {
    return Infinity // Node's TLS also skips a CA certificate that it cannot parse.
  }
}
