/** The switch between light and dark. The browser remembers the choice. */

import { find } from "./dom.js";

const KEY = "theme";
const { style } = document.documentElement;

export function startTheme() {
  style.colorScheme = localStorage.getItem(KEY) ?? "";
  find("#theme").addEventListener("click", () => {
    const isDark = style.colorScheme
      ? style.colorScheme === "dark"
      : matchMedia("(prefers-color-scheme: dark)").matches;
    style.colorScheme = isDark ? "light" : "dark";
    localStorage.setItem(KEY, style.colorScheme);
  });
}
