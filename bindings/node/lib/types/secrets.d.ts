import type { Bytes, CallOptions } from '../index.js';

export interface SecretsOptions {
  /** Refuse a vault that does not have this fingerprint. */
  fingerprint?: string | undefined;
}

export interface IssueOptions extends CallOptions {
  /** Further DNS names and IP addresses. */
  altNames?: readonly string[] | undefined;
  ttlMs?: number | undefined;
  /** Use the key and names of this request. */
  csr?: string | undefined;
}

/** Its texts are PEM. */
export interface Certificate {
  certificate: string;
  /** From the issuing CA up. */
  chain: string;
  serial: string;
  expires: Date;
  /** Undefined for a CSR. */
  privateKey: string | undefined;
}

/** A vault, which is used through its keepers (layers/secrets/README.md). */
export interface Secrets {
  /** Calls any method of the layer on this vault, such as `call('key_rotate', { name: 'orders' })`. */
  call(method: string, members?: Readonly<Record<string, unknown>>, options?: CallOptions): Promise<any>;
  /** A secret's value. Errors: NOT_FOUND, also if the version is deleted. */
  get(name: string, options?: CallOptions & { version?: number | undefined }): Promise<Buffer>;
  /** Gives the new version. Errors: FENCED, if `cas` is not the current version, which is 0 at first. */
  put(name: string, value: Bytes, options?: CallOptions & { cas?: number | undefined }): Promise<number>;
  /** Encrypts with a transit key. Decrypting needs the same `context`. */
  encrypt(key: string, plaintext: Bytes, options?: CallOptions & { context?: string | undefined }): Promise<string>;
  /** Errors: INVALID_ARGUMENT, if the ciphertext is damaged or has another key or context. */
  decrypt(key: string, ciphertext: string, options?: CallOptions & { context?: string | undefined }): Promise<Buffer>;
  /** Signs with an Ed25519 transit key. */
  sign(key: string, data: Bytes, options?: CallOptions): Promise<string>;
  /** Whether `sign` made the signature for this data. */
  verify(key: string, data: Bytes, signature: string, options?: CallOptions): Promise<boolean>;
  /** A certificate for a new key, or for that of a CSR. */
  issue(role: string, commonName?: string, options?: IssueOptions): Promise<Certificate>;
}

export interface SecretsMethods {
  /** A vault of secrets, transit keys and certificate authorities. */
  secrets(vault: string, options?: SecretsOptions): Secrets;
}
