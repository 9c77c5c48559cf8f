import{Be as n,Le as r}from"./chunk-F2WDEPBI.js";function p(o,e,i){let{client:t}=n();return r(async a=>e?t.admin(o,{},{signal:a}):null,[t,o,e],{refreshMs:i})}export{p as a};
