// The signed-in user, and what the user's role allows.
import { Store } from "../lib/store";
import { get } from "./client";
import type { ResponseOf } from "./types";

export type Role = "read-only" | "read-write" | "admin";
export type Session = { user: string; role: string; authenticated: boolean };

/** Null until the broker has identified the user. */
export const session = new Store<Session | null>(null);

export async function loadSession() {
  const { user, role } = await get<ResponseOf<"whoAmI">>("auth/me");
  session.set({ user, role, authenticated: user !== "standalone" });
}

/** While the role is unknown, everything is offered; the broker enforces access either way. */
export function hasRole(required: Role) {
  const role = session.value?.role ?? "admin";
  if (role === "admin" || role === required) return true;
  return required === "read-only" && role !== "write-only";
}

const nameStorageKey = "queen.name";

/** The token's subject or, without authentication, the name that the user last entered. */
export const operatorName = () =>
  session.value?.authenticated ? session.value.user : (localStorage.getItem(nameStorageKey) ?? "");
export const rememberOperatorName = (name: string) => localStorage.setItem(nameStorageKey, name);
