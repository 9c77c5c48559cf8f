import{a as n}from"./chunk-LT3JMAAX.js";import{b as e}from"./chunk-SQE76S5B.js";var t=e(n(),1);function r(o){return(0,t.useMemo)(()=>({value:o,token:crypto.randomUUID()}),[o]).token}export{r as a};
