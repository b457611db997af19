// Requests to divvy-web. Responses are cached until divvyd reports a change of their topic.

export class ApiError extends Error {
  /**
   * @param {number} status 0 if there was no response
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** Longer than divvy-web waits for divvyd, so that a daemon that hangs is not taken for a broken connection. */
const TIMEOUT_MS = 15000;

/**
 * A GET, or a POST if there is a body.
 * @type {(path: string, body?: object, timeoutMs?: number) => Promise<any>}
 */
export async function call(path, body, timeoutMs = TIMEOUT_MS) {
  const post = body && {
    method: 'POST',
    headers: { 'Divvy-Page': '1', 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
  };
  /** @param {Error} error */
  const unreachable = (error) => Promise.reject(new ApiError(0, error.message));
  const response = await fetch(path, { ...post, signal: AbortSignal.timeout(timeoutMs) }).catch(unreachable);
  if (response.ok) return response.status === 204 ? null : response.json().catch(unreachable);
  const failure = await response.json().catch(() => null);
  throw new ApiError(response.status, failure?.error?.message ?? response.statusText);
}

let key = '';
export let linkWasRefused = false;

/** Exchanges the key in the address for a cookie. A used key is no error while the cookie is valid. */
export async function logIn() {
  if (location.hash.startsWith('#k=')) {
    key = location.hash.slice(3);
    history.replaceState(null, '', `${location.search}#/`);
  }
  if (!key) return;
  await call('session', { key }).catch((error) => {
    if (error.status !== 401) throw error;
    linkWasRefused = true;
  });
  key = '';
}

/** @type {(path: string, query: Values) => string} */
export function url(path, query) {
  const given = Object.entries(query).filter(([, value]) => value != null && value !== '');
  return given.length ? `${path}?${new URLSearchParams(given.map(([key, value]) => [key, String(value)]))}` : path;
}

/** @type {Map<string, { topics: string[], expires: number, result: Promise<any> }>} */
const cache = new Map();
let after = 0;

/**
 * @param {string} path below v1/, or one of divvy-web's that begins with sweep/
 * @param {string[]} topics of /v1/events that change the response
 * @param {number} seconds the longest time that it is kept
 */
export function read(path, topics, seconds = 60) {
  const kept = cache.get(path);
  if (kept) return kept.result;
  const result = call(path.startsWith('sweep/') ? path : `v1/${path}`);
  cache.set(path, { topics, expires: Date.now() + seconds * 1000, result });
  const forget = () => cache.delete(path);
  result.then((response) => response?.stale && forget(), forget);
  return result;
}

/** Drops the responses that are out of date. */
export async function checkChanges() {
  const feed = await call(`v1/events?topics=jobs,gpus,load,services&timeout_ms=0&after=${after}`);
  after = feed.last;
  for (const [path, { topics, expires }] of cache) {
    if (feed.missed || expires < Date.now() || topics.some((topic) => feed.changed.includes(topic))) cache.delete(path);
  }
}

export const ACTIVE = 'started';

/** @type {(query: Values) => Promise<JobList>} */
export const readJobs = (query) =>
  read(url('jobs', { order: 'start', brief: 'true', fold: 'true', sweeps: 'true', ...query }), ['jobs']);

/** @type {() => Promise<Inventory>} */
export const readInventory = () => read('inventory?overview=true', ['gpus', 'load']);

/** @type {() => Promise<FairShare[]>} */
export const readShares = async () => (await read('shares', ['jobs'])).shares;

/** @type {() => Promise<Service[]>} */
export const readServices = async () => (await read('services', ['services'], 10)).services;
