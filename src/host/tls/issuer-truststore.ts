/** Reads the truststore for an OAuth issuer, which Kafka configures with `ssl.truststore.*` options in `sasl.jaas.config`. */
import { systemClock } from '../system/system-clock.ts'
import { Certificates } from './certificates.ts'

/** Returns the CA certificates as PEM, or undefined if the options name none. Throws `CertificateError`. */
export function readIssuerCa(options: ReadonlyMap<string, string>): string | undefined {
  const [text = '', path = '', password = ''] = ['certificates', 'location', 'password'].map(
    (name) => options.get(`ssl.truststore.${name}`),
  )
  if (text === '' && path === '') return undefined
  const truststore =
    text === '' ? { path, password } : { text, name: 'ssl.truststore.certificates' }
  const deps = { clock: systemClock(), telemetry: { log: () => undefined } }
  return new Certificates({ keystore: [], truststore }, deps).current().pem.ca?.join('')
}
