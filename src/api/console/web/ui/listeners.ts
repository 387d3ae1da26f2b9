/** Hooks for events of the window, and for the end of a component. */
import { useEffect, useEffectEvent, useRef } from "react";

/** Calls the latest `listener` for each event that reaches the window, while the component is mounted and `isOn`. */
export function useListener<Type extends keyof WindowEventMap>(
  type: Type,
  listener: (event: WindowEventMap[Type]) => void,
  isOn = true,
): void {
  const onEvent = useEffectEvent(listener);

  useEffect(() => {
    if (!isOn) return;

    const listening = new AbortController();
    addEventListener<Type>(type, (event) => onEvent(event), { signal: listening.signal });
    return () => listening.abort();
  }, [type, isOn]);
}

/** Makes the browser ask before it leaves the page, while `isOn` is true. */
export function useLeaveWarning(isOn: boolean): void {
  useListener("beforeunload", (event) => event.preventDefault(), isOn);
}

/** Returns a function that makes a signal. The latest one aborts when the component is unmounted. */
export function useUnmountSignal(): () => AbortSignal {
  const latest = useRef<AbortController>(null);
  useEffect(() => () => latest.current?.abort(), []);

  return () => {
    latest.current = new AbortController();
    return latest.current.signal;
  };
}
