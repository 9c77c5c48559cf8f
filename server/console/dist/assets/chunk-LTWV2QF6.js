import{$e as r,Re as n}from"./chunk-LT3JMAAX.js";function p(o,e,i){let{client:t}=n();return r(async a=>e?t.admin(o,{},{signal:a}):null,[t,o,e],{refreshMs:i})}export{p as a};
