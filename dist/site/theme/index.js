import { dataSymbol, useData } from 'vitepress';
import DefaultTheme from 'vitepress/theme-without-fonts';
import { computed, h, provide } from 'vue';
import { themeOfPage } from './chinese.js';
import './site.css';

const Layout = {
  setup() {
    const data = useData();
    const theme = computed(() => themeOfPage(data.theme.value, data.page.value.relativePath));
    provide(dataSymbol, { ...data, theme });
    return () => h(DefaultTheme.Layout);
  },
};

export default { extends: DefaultTheme, Layout };
