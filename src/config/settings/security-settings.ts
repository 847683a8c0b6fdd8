/**
 * TLS settings, under Kafka's names. The prefix `listener.name.NAME.` overrides a setting for one listener. A node uses
 * a listener's settings in both directions: for the connections that it accepts there, and for its connections to the
 * same listener on other nodes.
 */
import { choice, list, secret, text } from '../define.ts'
import { formats } from '../formats.ts'

export const securitySettings = {
  'ssl.keystore.location': text(
    'static',
    '',
    'PEM or PKCS12 file with the node’s certificate and private key. It is reloaded for new connections when it changes.',
  ),
  'ssl.key.location': text(
    'static',
    '',
    'PEM file with the private key, if the certificate file lacks it (tls.key beside tls.crt). It is reloaded when it changes.',
  ),
  'ssl.keystore.password': secret('static', 'Password of a PKCS12 keystore.'),
  'ssl.keystore.certificate.chain': text(
    'static',
    '',
    'The node’s certificate chain as inline PEM, instead of ssl.keystore.location.',
  ),
  'ssl.keystore.key': secret('static', 'Private key of the certificate as inline PEM.'),
  'ssl.key.password': secret('static', 'Password of an encrypted PEM key.'),
  'ssl.truststore.location': text(
    'static',
    '',
    'PEM or PKCS12 file with the trusted CA certificates. Defaults to the CAs that Node.js trusts.',
  ),
  'ssl.truststore.password': secret('static', 'Password of a PKCS12 truststore.'),
  'ssl.truststore.certificates': text(
    'static',
    '',
    'Trusted CA certificates as inline PEM, instead of ssl.truststore.location.',
  ),
  'ssl.client.auth': choice(
    'static',
    'none',
    ['none', 'requested', 'required'],
    'Whether clients authenticate with a certificate (mutual TLS): none, requested (optional) or required.',
  ),
  'ssl.enabled.protocols': list(
    'static',
    ['TLSv1.2', 'TLSv1.3'],
    'Allowed TLS versions: TLSv1.2, TLSv1.3. Older versions are never accepted.',
    { format: formats.tlsVersion },
  ),
  'ssl.cipher.suites': list(
    'static',
    [],
    'Allowed cipher suites, by their IANA names. If empty, the defaults of Node.js apply.',
  ),
  'ssl.principal.mapping.rules': text(
    'static',
    'DEFAULT',
    'Rules that map a client certificate’s distinguished name to a principal, in Kafka’s syntax: RULE:^CN=(.*?),.*$/$1/,DEFAULT.',
    formats.principalRules,
  ),
  'ssl.endpoint.identification.algorithm': choice(
    'static',
    'https',
    ['https', ''],
    'https verifies the host name in another node’s certificate; an empty value disables the check.',
  ),
} as const
